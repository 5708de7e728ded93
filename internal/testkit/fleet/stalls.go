package server

import (
	"context"
	"strconv"
	"sync"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/wire"
)

// clientStallLimit is how long a partition may fail to serve the Go client while it and the metadata each have a quorum.
const clientStallLimit = 3 * time.Second

// stallMeter records the longest time between two steps of an activity.
type stallMeter struct {
	mu      sync.Mutex
	last    time.Time
	longest time.Duration
}

func (m *stallMeter) step() time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.last.IsZero() {
		m.longest = max(m.longest, time.Since(m.last))
	}
	m.last = time.Now()
	return m.longest
}

const failoverPace = 100 * time.Millisecond

// repeat runs a step until the workload ends.
func (r *failoverRig) repeat(what string, step func(i int) error) *stallMeter {
	m := new(stallMeter)
	r.running.Go(func() {
		for i := 0; ; i++ {
			if err := step(i); r.ctx.Err() != nil {
				return
			} else if err != nil {
				r.t.Errorf("%s: %v", what, err)
				return
			}
			m.step()
			time.Sleep(failoverPace)
		}
	})
	return m
}

// consume expects the numbers from 0 on, each once.
func (r *failoverRig) consume(what string, k *client.Consumer) *stallMeter {
	m := new(stallMeter)
	r.running.Go(func() {
		next := 0
		for got, err := range k.Messages(r.ctx) {
			if err != nil || string(got.Payload) != strconv.Itoa(next) {
				r.t.Errorf("%s: got %q, %v; want %d", what, got.Payload, err, next)
				return
			}
			next++
			m.step()
		}
	})
	return m
}

// startWorkload starts each kind of use of topic "t", on clients of their own whose sessions are on one node.
func (r *failoverRig) startWorkload(session int) map[string]*stallMeter {
	producer, committer := r.connect(session), r.connect(session)
	meters := map[string]*stallMeter{
		"sends": r.repeat("send", func(i int) error {
			_, err := producer.Send(r.ctx, "s", "t", wire.PartitionID(0), client.Message{Payload: []byte(strconv.Itoa(i))})
			return err
		}),
		"consumer":     r.consume("consumer", r.connect(session).Consumer("s", "t", "single")),
		"group member": r.consume("group member", r.connect(session).Consumer("s", "t", "group", client.InGroup())),
	}
	time.Sleep(time.Second)
	meters["commits"] = r.repeat("commit", func(int) error {
		return committer.StoreConsumerOffset(r.ctx, wire.SingleConsumer(wire.Name("manual")), "s", "t", 0, 0)
	})
	time.Sleep(time.Second)
	return meters
}

func (r *failoverRig) expectNoStall(meters map[string]*stallMeter, limit time.Duration) {
	r.t.Helper()
	for what, m := range meters {
		started := m.step() > 0
		if longest := m.step(); !started || longest > limit {
			r.t.Errorf("%s: no progress for %v (started: %v)", what, longest, started)
		} else {
			r.t.Logf("%s: longest stall %v", what, longest)
		}
	}
}

// useNewClient connects, polls and commits.
func (r *failoverRig) useNewClient(nodes ...int) {
	r.t.Helper()
	began := time.Now()
	c := r.connect(nodes...)
	ctx, cancel := context.WithTimeout(r.ctx, 2*clientStallLimit)
	defer cancel()
	_, err := c.Poll(ctx, client.PollRequest{Stream: "s", Topic: "t", Strategy: wire.FromFirst(), Count: 1})
	if err == nil {
		err = c.StoreConsumerOffset(ctx, wire.SingleConsumer(wire.Name("new")), "s", "t", 0, 0)
	}
	if took := time.Since(began); err != nil || took > clientStallLimit {
		r.t.Errorf("a new client took %v: %v", took, err)
	}
}
