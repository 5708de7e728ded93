package http

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/wire"
)

// pendingSends is a gateway whose sends end when the test says so.
type pendingSends struct {
	g        *Gateway
	client   *client
	outcomes []answer
}

// newPendingSends returns a gateway with n detached sends.
func newPendingSends(t *testing.T, n int) *pendingSends {
	t.Helper()
	g := &Gateway{cfg: Config{Logger: slog.New(slog.DiscardHandler), Memory: new(memory.Accounts)}, unacknowledged: newUnacknowledged()}
	g.ctx, g.cancel = context.WithCancel(t.Context())
	conn, _ := net.Pipe()
	p := &pendingSends{g: g, client: &client{Conn: conn}}
	for i := range n {
		if result := p.send(); len(result) == 0 || <-result != nil {
			t.Fatalf("send %d was not accepted at once", i)
		}
	}
	return p
}

// send starts a request and returns the channel that gets its result.
func (p *pendingSends) send() <-chan error {
	done, result := make(answer, 1), make(chan error, 1)
	p.outcomes = append(p.outcomes, done)
	go func() { result <- (&call{g: p.g, client: p.client}).detach(&wire.SendMessages{}, done) }()
	synctest.Wait()
	return result
}

// A request beyond the bound is not answered until another send ends, or its own does.
func TestUnacknowledgedSendsAreBounded(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		ends    int // index of the send that gets an outcome
		outcome error
		want    error
	}{
		"another send succeeds": {0, nil, nil},
		"another send fails":    {0, wire.ErrCannotAppendMessage, nil},
		"its own succeeds":      {1024, nil, nil},
		"its own fails":         {1024, wire.ErrCannotAppendMessage, wire.ErrCannotAppendMessage},
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				p := newPendingSends(t, 1024)
				result := p.send()
				if len(result) > 0 {
					t.Fatalf("a send beyond the bound was answered: %v", <-result)
				}
				p.outcomes[tt.ends].Done(broker.Outcome{Err: tt.outcome})
				synctest.Wait()
				if len(result) == 0 {
					t.Fatal("the request still waits")
				}
				if err := <-result; !errors.Is(err, tt.want) {
					t.Errorf("got %v, want %v", err, tt.want)
				}
				if n := p.client.retained.Load(); n != 1024 {
					t.Errorf("%d sends are pending, want 1024", n)
				}
			})
		})
	}
}

// A send that has waited for a slot is tracked as long after its answer as any other.
func TestUnacknowledgedSendTimesOutAfterItsAnswer(t *testing.T) {
	t.Parallel()
	virtualtime.Test(t, func(t *testing.T) {
		p := newPendingSends(t, maxUnacknowledged)
		<-time.After(time.Millisecond)
		if err := <-p.send(); err != nil { // when the others time out
			t.Fatal(err)
		}
		<-time.After(writeWait - 1)
		synctest.Wait()
		if n := p.client.retained.Load(); n != 1 {
			t.Errorf("%d sends are pending just before the timeout, want 1", n)
		}
		<-time.After(1)
		synctest.Wait()
		if n := p.client.retained.Load(); n != 0 {
			t.Errorf("%d sends are pending after the timeout", n)
		}
	})
}

// A shutdown that runs out of time reports that it has abandoned sends, and only then.
func TestCloseReportsAbandonedSends(t *testing.T) {
	t.Parallel()
	for _, pending := range []int{0, 3} {
		virtualtime.Test(t, func(t *testing.T) {
			p := newPendingSends(t, pending)
			ctx, cancel := context.WithCancel(t.Context())
			cancel()
			if err := p.g.Close(ctx); (err != nil) != (pending > 0) {
				t.Errorf("close with %d pending sends: %v", pending, err)
			}
			if n := p.client.retained.Load(); n != 0 {
				t.Errorf("%d sends outlive the gateway", n)
			}
		})
	}
}
