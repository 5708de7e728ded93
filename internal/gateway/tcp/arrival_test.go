package tcp

import (
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/gateway"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

// arrivalChecker fails the test if a request's deadline has started before it is handled.
type arrivalChecker struct {
	*fakeConn

	t *testing.T
}

func (c arrivalChecker) Connect(p broker.Peer, s gateway.Sink) gateway.Conn {
	return arrivalChecker{&fakeConn{c.f, s, p}, c.t}
}

func (c arrivalChecker) Handle(h *gateway.Header, body *gateway.Buffer) *gateway.Reply {
	at, _ := c.peer.Arrival()
	if time.Since(at) != 0 {
		c.t.Errorf("request %d has lost %v", h.Request, time.Since(at))
	}
	return c.fakeConn.Handle(h, body)
}

func TestWaitForAdmissionUsesUpNoDeadline(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		f := &fake{bound: true}
		c := dial(t, serve(t, f, Config{MaxRequests: 1, Handler: arrivalChecker{&fakeConn{f: f}, t}}))
		c.send(append(request(1, "a"), request(2, "b")...))
		time.Sleep(4 * time.Second) // virtual
		f.release <- struct{}{}
		c.expect(1, "a")
		c.expect(2, "b")
	})
}
