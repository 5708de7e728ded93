package transport

import (
	"context"
	"errors"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/testkit/simnet"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

func TestBacklogDelaysOnlyItsGroup(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		nw := &network{sim: simnet.New(1)}
		a, b := nw.pair(t, nil, nil)
		waitUp(t, a, 2)
		nw.sim.Limit(simulatedHost, simulatedHost, simnet.Capacity{Rate: 1 << 20, Window: 32 << 10})
		for i := range uint64(20) {
			a.Send(2, []replica.Message{appendOf(1, i, 1<<20)})
		}
		receive(t, "first append", b.messages)
		began := time.Now()
		a.Send(2, []replica.Message{appendOf(2, 1, 100)})
		a.Transport.Control(2, 1, 0, nil)
		if receive(t, "heartbeat", b.controls); time.Since(began) > 100*time.Millisecond {
			t.Errorf("a heartbeat took %v", time.Since(began))
		}
		for receive(t, "append", b.messages).Group != 2 {
		}
		if time.Since(began) > 1100*time.Millisecond || !a.Queued(2, 1) || a.Queued(2, 2) {
			t.Errorf("another group's append took %v", time.Since(began))
		}
	})
}

func TestConnectionsFailTogether(t *testing.T) {
	onEitherClock(t, func(t *testing.T, nw *network) {
		a, b := nw.pair(t, nil, nil)
		for i := range 3 {
			waitUp(t, a, 2)
			l := a.linkTo(2)
			_ = l.all[i].conn.Close()
			receive(t, "word of the lost link", a.lost)
			for j, c := range l.all {
				if _, err := c.conn.Write([]byte{0}); err == nil {
					t.Errorf("connection %d has survived connection %d", j, i)
				}
			}
		}
		waitUp(t, a, 2)
		a.Send(2, []replica.Message{appendOf(1, 1, 10)})
		receive(t, "append on the new link", b.messages)
	})
}

func TestLinkStaysDownAndBacksOffWithoutDataConnections(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, nw *network) {
		var dials atomic.Int32
		began := time.Now()
		a, _ := nw.pair(t, func(c *Config) {
			c.Dial = func(ctx context.Context, address string) (net.Conn, error) {
				if dials.Add(1)%3 == 0 {
					return nil, errors.New("too many open files")
				}
				return nw.dial(ctx, address)
			}
		}, nil)
		eventually(t, "30 attempts", func() bool { return dials.Load() >= 90 })
		if took := time.Since(began); a.Up(2) || len(a.lost) > 0 || took < 20*a.cfg.RedialMax/2 {
			t.Errorf("up: %t, lost %d times, within %v", a.Up(2), len(a.lost), took)
		}
	})
}

func TestAppendOfAReplacedLinkIsRefused(t *testing.T) {
	onEitherClock(t, func(t *testing.T, nw *network) {
		a, b := nw.pair(t, nil, nil)
		waitUp(t, a, 2)
		receive(t, "first link", b.joined)
		stale, err := a.peer(2).dialData(t.Context(), nil)
		if err != nil {
			t.Fatal(err)
		}
		defer stale.Close()
		a.peer(2).redial()
		receive(t, "second link", b.joined)
		q := &queue{open: -1}
		_ = q.appendMessage(1, appendOf(1, 1, 10).Raft)
		if _, err := q.buffers.WriteTo(stale); err != nil {
			t.Fatal(err)
		}
		_ = stale.SetDeadline(time.Now().Add(patience))
		if _, err := io.ReadAll(stale); err != nil || len(b.messages) > 0 {
			t.Errorf("%d appends have arrived; the connection: %v", len(b.messages), err)
		}
	})
}
