package fleet

import (
	"context"
	"strconv"
	"sync"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/wire"
)

// ClientStallLimit is how long a partition may fail to serve the Go client while it and the metadata each have a quorum.
const ClientStallLimit = 3 * time.Second

// StallMeter records the longest time between two steps of an activity.
type StallMeter struct {
	mu      sync.Mutex
	last    time.Time
	longest time.Duration
}

func (m *StallMeter) Step() time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.last.IsZero() {
		m.longest = max(m.longest, time.Since(m.last))
	}
	m.last = time.Now()
	return m.longest
}

// Started reports whether the activity has taken a step.
func (m *StallMeter) Started() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return !m.last.IsZero()
}

const FailoverPace = 100 * time.Millisecond

// Repeat runs a step until the workload ends.
func (r *FailoverRig) Repeat(what string, step func(i int) error) *StallMeter {
	m := new(StallMeter)
	r.Running.Go(func() {
		for i := 0; ; i++ {
			if err := step(i); r.Ctx.Err() != nil {
				return
			} else if err != nil {
				r.T.Errorf("%s: %v", what, err)
				return
			}
			m.Step()
			time.Sleep(FailoverPace)
		}
	})
	return m
}

// consume expects the numbers from 0 on, each once.
func (r *FailoverRig) consume(what string, k *client.Consumer) *StallMeter {
	m := new(StallMeter)
	r.Running.Go(func() {
		next := 0
		for got, err := range k.Messages(r.Ctx) {
			if err != nil || string(got.Payload) != strconv.Itoa(next) {
				r.T.Errorf("%s: got %q, %v; want %d", what, got.Payload, err, next)
				return
			}
			next++
			m.Step()
		}
	})
	return m
}

// StartWorkload starts each kind of use of topic "t", on clients of their own whose sessions are on one node.
func (r *FailoverRig) StartWorkload(session int) map[string]*StallMeter {
	producer, committer := r.Connect(session), r.Connect(session)
	meters := map[string]*StallMeter{
		"sends": r.Repeat("send", func(i int) error {
			_, err := producer.Send(r.Ctx, "s", "t", wire.PartitionID(0), client.Message{Payload: []byte(strconv.Itoa(i))})
			return err
		}),
		"consumer":     r.consume("consumer", r.Connect(session).Consumer("s", "t", "single")),
		"group member": r.consume("group member", r.Connect(session).Consumer("s", "t", "group", client.InGroup())),
	}
	time.Sleep(time.Second)
	meters["commits"] = r.Repeat("commit", func(int) error {
		return committer.StoreConsumerOffset(r.Ctx, wire.SingleConsumer(wire.Name("manual")), "s", "t", 0, 0)
	})
	time.Sleep(time.Second)
	return meters
}

func (r *FailoverRig) ExpectNoStall(meters map[string]*StallMeter, limit time.Duration) {
	r.T.Helper()
	for what, m := range meters {
		started := m.Step() > 0
		if longest := m.Step(); !started || longest > limit {
			r.T.Errorf("%s: no progress for %v (started: %v)", what, longest, started)
		} else {
			r.T.Logf("%s: longest stall %v", what, longest)
		}
	}
}

// UseNewClient connects, polls and commits.
func (r *FailoverRig) UseNewClient(nodes ...int) {
	r.T.Helper()
	began := time.Now()
	c := r.Connect(nodes...)
	ctx, cancel := context.WithTimeout(r.Ctx, 2*ClientStallLimit)
	defer cancel()
	_, err := c.Poll(ctx, client.PollRequest{Stream: "s", Topic: "t", Strategy: wire.FromFirst(), Count: 1})
	if err == nil {
		err = c.StoreConsumerOffset(ctx, wire.SingleConsumer(wire.Name("new")), "s", "t", 0, 0)
	}
	if took := time.Since(began); err != nil || took > ClientStallLimit {
		r.T.Errorf("a new client took %v: %v", took, err)
	}
}
