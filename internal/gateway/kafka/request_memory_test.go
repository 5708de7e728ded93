package kafka

import (
	"errors"
	"io"
	"log/slog"
	"net"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/loglimit"
	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/base/socket"
	"github.com/whippetmq/whippet/internal/gateway"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

// memoryRig is a requests account of 100 MiB. Its reservations fail where they would wait.
type memoryRig struct {
	account *memory.Account
	waits   *waitBudget
	gone    chan struct{}
}

func newMemoryRig() memoryRig {
	r := memoryRig{account: &memory.New(1<<30, 1, 0)[memory.Requests], gone: make(chan struct{})}
	r.account.Size = 100 << 20
	r.waits = newWaitBudget(r.account)
	close(r.gone)
	return r
}

func (r memoryRig) connect(user uint32) *requestMemory {
	return &requestMemory{account: r.account, waits: r.waits, user: func() uint32 { return user }}
}

// start reserves a request that retains all of its cost.
func (r memoryRig) start(m *requestMemory, cost int64) bool {
	return m.reserve(cost, true, r.gone) && m.shrink(cost, cost) == cost
}

func TestWaitingConnectionsLeaveMemoryForProducersAndOtherUsers(t *testing.T) {
	r := newMemoryRig()
	var waiting []*requestMemory
	for user, want := range []int{30, 7, 2, 0} {
		admitted := 0
		for range 100 {
			m := r.connect(uint32(user))
			if r.start(m, 1<<20) && m.beginWait(func() { t.Error("a wait was interrupted") }) {
				waiting, admitted = append(waiting, m), admitted+1
			} else {
				m.release(m.held)
			}
		}
		if admitted != want {
			t.Errorf("user %d may wait with %d MiB, want %d", user, admitted, want)
		}
	}
	for range 10_000 {
		m := r.connect(0)
		if waiting = append(waiting, m); !r.start(m, gateway.SmallBody) || !m.beginWait(func() {}) {
			t.Fatal("a small request may not wait")
		}
	}
	if producer := r.connect(0); r.start(producer, 2*r.account.Size) {
		producer.release(producer.held)
	} else {
		t.Errorf("a large request has to wait: %d bytes are used", r.account.Used())
	}
	for _, m := range waiting {
		m.endWait()
		m.release(m.held)
	}
	if r.account.Used() != 0 || r.waits.free != newWaitBudget(r.account).free || len(r.waits.byUser) != 0 {
		t.Errorf("%d bytes remain, and the shares %v", r.account.Used(), r.waits.byUser)
	}
}

func TestRequestsAfterAWaitingOne(t *testing.T) {
	for cost, want := range map[int64]bool{1 << 10: false, 1 << 20: false, 20 << 20: true, 30 << 20: true} {
		r := newMemoryRig()
		other, m, interrupted := r.connect(0), r.connect(0), false
		if !r.start(other, 20<<20) || !other.beginWait(func() {}) || !r.start(m, 1<<10) || !m.beginWait(func() { interrupted = true }) {
			t.Fatal("the connections may not wait")
		}
		if !m.awaitTurn(1<<10, true, r.gone) || m.awaitTurn(gateway.SmallBody, true, r.gone) {
			t.Error("a waiting connection must read small requests, and only those")
		}
		if r.start(m, cost); interrupted != want { // its body was being read when the wait began
			t.Errorf("after a request of %d bytes the wait was interrupted: %v", cost, interrupted)
		}
	}
}

func TestUnreadResponse(t *testing.T) {
	for cost, want := range map[int64]error{1 << 10: nil, 1 << 20: nil, 35 << 20: io.ErrClosedPipe} {
		virtualtime.Test(t, func(t *testing.T) {
			r := newMemoryRig()
			server, client := net.Pipe()
			defer client.Close()
			g := &Gateway{cfg: Config{Logger: slog.New(slog.DiscardHandler)}, warnings: loglimit.New(1, time.Minute)}
			c := &conn{g: g, nc: server, out: socket.NewWriter(server), abort: func() { _ = server.Close() }}
			c.requests.account, c.requests.waits, c.requests.user = r.account, r.waits, func() uint32 { return 0 }
			r.start(&c.requests, cost)
			go func() {
				time.Sleep(2 * writeGrace) // virtual
				if cost <= gateway.SmallBody && r.account.Used() != 0 {
					t.Errorf("a small unread response holds %d bytes", r.account.Used())
				}
				_, _ = client.Read(make([]byte, 1))
			}()
			if err := c.write([]byte{0}); !errors.Is(err, want) {
				t.Errorf("with %d bytes: got %v, want %v", cost, err, want)
			}
			time.Sleep(2 * writeGrace)
			if c.requests.release(cost); r.account.Used() != 0 || len(r.waits.byUser) != 0 {
				t.Errorf("%d bytes remain, and the shares %v", r.account.Used(), r.waits.byUser)
			}
		})
	}
}

func TestQueuedSearchByTime(t *testing.T) {
	for cost, want := range map[int64]time.Duration{1 << 10: timeSearchWait, 1 << 20: timeSearchWait, 35 << 20: shortWait} {
		virtualtime.Test(t, func(t *testing.T) {
			r := newMemoryRig()
			c := &conn{g: &Gateway{searching: make(chan struct{})}, ctx: t.Context()} // no search ever gets its turn
			c.requests.account, c.requests.waits, c.requests.user = r.account, r.waits, func() uint32 { return 0 }
			r.start(&c.requests, cost)
			began := time.Now()
			ctx, end := c.beginSearches()
			if cost <= gateway.SmallBody && r.account.Used() != 0 {
				t.Errorf("a small search holds %d bytes", r.account.Used())
			}
			if _, err := c.g.findOffset(ctx, broker.KafkaPartition{}, 0, isolationOf(0)); err == nil || time.Since(began) != want {
				t.Errorf("with %d bytes: %v after %v, want an error after %v", cost, err, time.Since(began), want)
			}
			if end(); r.account.Used() != cost || len(r.waits.byUser) != 0 {
				t.Errorf("%d of %d bytes are charged, and the shares %v remain", r.account.Used(), cost, r.waits.byUser)
			}
		})
	}
}
