package services

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

// lossyDialer breaks the connection that carries the next request with the text "doomed".
type lossyDialer struct {
	client.Dialer

	fault atomic.Pointer[lossyFault]
	down  atomic.Bool
}

type lossyFault struct {
	delivered bool // the reply is lost instead of the request
	lasting   bool // no connection can be opened afterwards
}

type lossyConn struct {
	net.Conn

	d    *lossyDialer
	deaf atomic.Bool
}

func (d *lossyDialer) Dial(ctx context.Context, address string) (net.Conn, error) {
	if d.down.Load() {
		return nil, errors.New("the network is down")
	}
	conn, err := d.Dialer.Dial(ctx, address)
	return &lossyConn{Conn: conn, d: d}, err
}

func (c *lossyConn) Write(b []byte) (int, error) {
	if !bytes.Contains(b, []byte("doomed")) || c.d.fault.Load() == nil {
		return c.Conn.Write(b)
	}
	fault := c.d.fault.Swap(nil)
	c.deaf.Store(true)
	c.d.down.Store(fault.lasting)
	time.AfterFunc(time.Second, func() { _ = c.Close() })
	if fault.delivered {
		return c.Conn.Write(b)
	}
	return len(b), nil
}

func (c *lossyConn) Read(b []byte) (int, error) {
	for {
		if n, err := c.Conn.Read(b); err != nil || !c.deaf.Load() {
			return n, err
		}
	}
}

func TestTransactorAfterLostRequestsAndReplies(t *testing.T) {
	for _, delivered := range []bool{false, true} {
		t.Run(fmt.Sprint("delivered ", delivered), func(t *testing.T) {
			fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) { checkLostTransaction(t, f, delivered) })
		})
	}
}

func checkLostTransaction(t *testing.T, f *fleet.Fleet, delivered bool) {
	f.StartStandalone()
	lossy := &lossyDialer{Dialer: f.Dialer()}
	r := newTxRig(t, f.Connect(1, client.WithDialer(lossy), client.WithRequestTimeout(5*time.Second)), "x")
	r.topic("out", client.TopicConfig{})
	lossy.fault.Store(&lossyFault{delivered: delivered})
	r.must(r.commit("out", "doomed 1"))
	want := []string{"doomed 1"}
	r.has("out", want...)

	inDoubt := func(payload string) error {
		t.Helper()
		lossy.fault.Store(&lossyFault{delivered: delivered, lasting: true})
		err := r.commit("out", payload)
		if r.fails(err, client.ErrOutcomeUnknown); errors.Is(err, client.ErrUnavailable) {
			t.Fatalf("%v invites a retry", err)
		}
		if delivered {
			want = append(want, payload)
		}
		return err
	}
	resolves := func(unknown error) {
		t.Helper()
		if committed, err := r.tr.Resolve(r.ctx, unknown); err != nil || committed != delivered {
			t.Fatalf("resolved to %v, %v", committed, err)
		}
	}
	second := inDoubt("doomed 2")
	_, err := r.tr.Resolve(r.ctx, second)
	r.fails(err, client.ErrOutcomeUnknown)
	r.fails(r.commit("out", "never sent"), client.ErrUnavailable)
	lossy.down.Store(false)
	resolves(second)
	_, err = r.tr.Resolve(r.ctx, client.ErrOutcomeUnknown)
	r.fails(err, wire.ErrInvalidCommand)

	// The next transaction is not taken for a copy of the unresolved one.
	third := inDoubt("doomed 3")
	lossy.down.Store(false)
	r.must(r.commit("out", "next"))
	want = append(want, "next")
	resolves(third) // although another transaction has resolved it

	fourth := inDoubt("doomed 4")
	resolves(second)
	newTxRig(t, f.Connect(1), "x")
	lossy.down.Store(false)
	r.fails(r.commit("out", "zombie"), client.ErrFenced)
	_, err = r.tr.Resolve(r.ctx, fourth)
	r.fails(err, client.ErrFenced, client.ErrOutcomeUnknown)
	r.has("out", want...)
}

// Members join and stall, so partitions move while their messages are being processed, and every node is killed once.
func TestTransactorsProcessExactlyOnce(t *testing.T) {
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.StartWithTopic(client.TopicConfig{Partitions: 3})
		for from := 1; from <= 3; from++ {
			for to := 1; to <= 3; to++ {
				f.Net.SlowDown(fleet.HostOf(from), fleet.HostOf(to), 5*time.Millisecond)
			}
		}
		all := client.WithAddresses(fleet.HostOf(1)+":8090", fleet.HostOf(2)+":8090", fleet.HostOf(3)+":8090")
		r := newTxRig(t, f.Connect(1, all), "main")
		var want []string
		for i := range 240 {
			want = append(want, fmt.Sprintf("%03d", i))
		}
		r.topic("t", client.TopicConfig{Partitions: 3}, want...)
		r.topic("out", client.TopicConfig{Partitions: 3})

		ctx, stop := context.WithCancel(r.ctx)
		var workers sync.WaitGroup
		defer workers.Wait()
		defer stop()
		var committed, conflicts atomic.Int64
		var holding atomic.Bool
		work := func(node int, stall time.Duration) {
			w := newTxRig(t, f.Connect(node, all), fmt.Sprint("worker-", node))
			w.ctx = ctx
			k := w.Consumer("s", "t", "g", client.InGroup(), client.CommitManually(), client.WithPollMessages(7))
			workers.Go(func() {
				var held []client.Received
				seen := map[uint32]bool{}
				for m, err := range k.Messages(ctx) {
					if err != nil {
						continue
					}
					// The stalling member keeps messages of all partitions for longer than a rebalance waits.
					if held, seen[m.Partition] = append(held, m), true; stall > 0 && len(seen) < 3 {
						continue
					}
					holding.Store(true)
					time.Sleep(stall + 50*time.Millisecond)
					switch err := w.copy(k, held...); {
					case err == nil:
						committed.Add(int64(len(held)))
					case errors.Is(err, client.ErrConflict):
						conflicts.Add(1)
					case errors.Is(err, client.ErrFenced):
						t.Error(err)
					}
					held, stall = nil, 0
				}
			})
		}
		work(1, 40*time.Second)
		f.Await("the stall", holding.Load)
		work(2, 0)
		f.Await("a conflict", func() bool { return conflicts.Load() > 0 })
		work(3, 0)
		for node := 1; node <= 3; node++ {
			for i := range 30 {
				want = append(want, fmt.Sprint(node, "-", i))
			}
			r.topic("t", client.TopicConfig{Partitions: 3}, want[len(want)-30:]...)
			f.Kill(node)
			before := committed.Load()
			f.Await("progress without a node", func() bool { return committed.Load() > before })
			f.Start(node, fleet.Founder(node, 3))
			f.Settle()
		}
		f.Await("all offsets", func() bool {
			for p := range uint32(3) {
				if o, err := r.ConsumerOffset(ctx, wire.GroupConsumer(wire.Name("g")), "s", "t", p); err != nil || o.StoredOffset != o.CurrentOffset {
					return false
				}
			}
			return true
		})
		time.Sleep(time.Second)
		got := r.read("out")
		slices.Sort(got)
		if slices.Sort(want); !slices.Equal(got, want) {
			t.Errorf("%d outputs for %d inputs: %q", len(got), len(want), got)
		}
	})
}

// The node that runs a transaction dies between two writes, and the client does not return. The timeout releases the partitions.
func TestAbandonedTransactionTimesOut(t *testing.T) {
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		led := f.StartWithTopic(client.TopicConfig{Partitions: 3})
		r := newTxRig(t, f.Connect(2), "reader")
		runner := fleet.Login(t, f.Running[1])
		q := sendTransaction(runner, initTransactor(runner, "x"), "abandoned", led[2][0], led[3][0])
		f.Net.Cut(fleet.HostOf(1), fleet.HostOf(3), true)
		runner.Write(runner.Frame(q))
		time.Sleep(100 * time.Millisecond)
		f.Kill(1)
		_, err := r.Send(r.ctx, "s", "t", wire.PartitionID(led[2][0]), textMessage("later"))
		r.must(err)
		time.Sleep(5 * time.Second)
		r.has("t")
		f.Await("the message after the transaction", func() bool { return len(r.read("t")) > 0 })
		r.has("t", "later")
		wantOutcome(fleet.Login(t, f.Running[2]), q, wire.OutcomeAborted, wire.ErrTransientNotAccepted)
	})
}

// The node of the session reaches the second one only through the third. The ids select different coordinators.
func TestTransactorOverARelayedLink(t *testing.T) {
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.StartWithTopic(client.TopicConfig{Partitions: 3})
		raw := fleet.Login(t, f.Running[1])
		var producers []*wire.ResolveTransaction
		for i := range 12 {
			producers = append(producers, initTransactor(raw, fmt.Sprint("id-", i)))
		}
		f.CutLinks(true, 1, 2)
		time.Sleep(10 * time.Second)
		raw = fleet.Login(t, f.Running[1])
		for _, p := range producers {
			wantOutcome(raw, sendTransaction(raw, p, "a", 0, 1, 2), wire.OutcomeCommitted, 0)
		}
		f.CutLinks(false, 1, 2)
	})
}
