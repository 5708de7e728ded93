package transport

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
)

// heldConn reads nothing while it is held.
type heldConn struct {
	net.Conn

	hold *atomic.Pointer[chan struct{}]
}

func (c heldConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if hold := c.hold.Load(); hold != nil {
		<-*hold
	}
	return n, err
}

func TestLargeCallsDoNotDelayOthers(t *testing.T) { onEitherClock(t, testLargeCallsDoNotDelayOthers) }

func testLargeCallsDoNotDelayOthers(t *testing.T, nw *network) {
	var dials atomic.Int32
	var hold atomic.Pointer[chan struct{}]
	a, b := nw.pair(t, func(c *Config) {
		c.Dial = func(ctx context.Context, address string) (net.Conn, error) {
			conn, err := nw.dial(ctx, address)
			if err == nil && dials.Add(1) > 1 {
				conn = heldConn{conn, &hold}
			}
			return conn, err
		}
	}, nil)
	b.onCall.Store(new(func(request []byte, answer func(Answer)) { answer(Answer{Bytes: request}) }))
	begin := func(call func(uint64, [][]byte, func([]byte, error))) chan error {
		ended := make(chan error, 1)
		call(2, [][]byte{[]byte("x")}, func(_ []byte, err error) { ended <- err })
		return ended
	}
	waitUp(t, a, 2)
	release := make(chan struct{})
	hold.Store(&release)
	large := begin(a.CallLarge)
	if err := <-begin(a.Transport.Call); err != nil || len(large) > 0 {
		t.Errorf("a call on the link: %v; the large one has ended: %v", err, len(large) > 0)
	}
	close(release)
	if err := <-large; err != nil {
		t.Error(err)
	}

	b.onCall.Store(new(func([]byte, func(Answer)) {}))
	large = begin(a.CallLarge)
	_ = a.linkTo(2).control.conn.Close()
	if err := <-large; !errors.Is(err, ErrLinkLost) && !errors.Is(err, ErrNotSent) {
		t.Errorf("a large call after the link has broken: %v", err)
	}
}
