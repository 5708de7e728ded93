package transport

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/whippetmq/whippet/internal/replica"
)

func TestCongestion(t *testing.T) {
	t.Parallel()
	const now, never = 10_000, 10_000
	for name, tt := range map[string]struct {
		data, control, write int64 // milliseconds ago
		from, to             bool
	}{
		"idle":                               {never, 50, never, false, false},
		"busy, with heartbeats":              {1, 50, 100, false, false},
		"a large frame arrives":              {1, 2000, never, true, false},
		"the peer died within a large frame": {300, 2000, never, false, false},
		"a large frame leaves":               {never, 50, 2000, false, true},
		"large frames in both directions":    {1, 2000, 2000, true, true},
		"a write to a dead peer":             {never, 1500, 2000, false, false},
	} {
		var f traffic
		f.dataAt.Store((now - tt.data) * 1e6)
		f.controlAt.Store((now - tt.control) * 1e6)
		f.writeSince.Store((now - tt.write) * 1e6)
		if from, to := f.congested(now*1e6, time.Second); from != tt.from || to != tt.to {
			t.Errorf("%s: from %t, to %t", name, from, to)
		}
	}
}

// meteredConn writes a byte for each token while it is slow.
type meteredConn struct {
	net.Conn

	slow   *atomic.Bool
	tokens <-chan struct{}
}

func (c meteredConn) Write(p []byte) (n int, err error) {
	for ; n < len(p)-1 && c.slow.Load(); n++ {
		<-c.tokens
		if _, err := c.Conn.Write(p[n : n+1]); err != nil {
			return n, err
		}
	}
	rest, err := c.Conn.Write(p[n:])
	return n + rest, err
}

func TestBothEndsSeeASlowFrame(t *testing.T) { inVirtualTime(t, testBothEndsSeeASlowFrame) }

func testBothEndsSeeASlowFrame(t *testing.T, nw *network) {
	slow, tokens := new(atomic.Bool), make(chan struct{}, 1)
	a, b := nw.pair(t, func(c *Config) {
		c.Dial = func(ctx context.Context, address string) (net.Conn, error) {
			conn, err := nw.dial(ctx, address)
			return meteredConn{conn, slow, tokens}, err
		}
	}, nil)
	defer func() { slow.Store(false); close(tokens) }()
	waitUp(t, a, 2)
	waitUp(t, b, 1)
	slow.Store(true)
	a.Transport.Control(2, 0, 0, make([]byte, largeBody))
	eventually(t, "congestion at both ends", func() bool {
		select {
		case tokens <- struct{}{}:
		default:
		}
		b.Transport.Control(1, 0, 0, nil)
		receive(t, "heartbeat", a.controls)
		_, leaves := a.Congested(2)
		arrives, _ := b.Congested(1)
		return leaves && arrives
	})
}

func TestOnlyEntriesAreABacklog(t *testing.T) { inVirtualTime(t, testOnlyEntriesAreABacklog) }

func testOnlyEntriesAreABacklog(t *testing.T, nw *network) {
	a, b := nw.pair(t, nil, nil)
	waitUp(t, a, 2)
	waitUp(t, b, 1)
	b.onCall.Store(new(func(_ []byte, answer func(Answer)) { b.calls <- ""; answer(Answer{}) }))
	backloggedByAppend := func(size int) bool {
		m := &raftpb.Message{Type: raftpb.MsgApp.Enum(), From: new(uint64(1)), To: new(uint64(2))}
		m.Entries = []*raftpb.Entry{{Index: new(uint64(1)), Data: make([]byte, size)}}
		a.Send(2, []replica.Message{{Group: 5, Raft: m}})
		receive(t, "append", b.messages)
		return b.Backlogged(1)
	}
	for _, size := range []int{10, largeBody} {
		a.Transport.Control(2, 0, 0, nil)
		receive(t, "heartbeat", b.controls)
		if backloggedByAppend(size) {
			t.Errorf("an append of %d bytes is a backlog, although heartbeats arrive", size)
		}
		time.Sleep(b.cfg.SilentTimeout / 2)
		a.Transport.Call(2, [][]byte{make([]byte, largeBody)}, func([]byte, error) {})
		if receive(t, "call", b.calls); b.Backlogged(1) {
			t.Error("a forwarded request is a backlog")
		}
		if !backloggedByAppend(size) {
			t.Errorf("an append of %d bytes is no backlog, although heartbeats are overdue", size)
		}
	}
}
