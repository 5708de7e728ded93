package coordinator

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// modelConsumer is a client that acts on replies at random times, or misses them.
type modelConsumer struct {
	*consumer
	pending *reply[ConsumerReply]
}

func (m *modelConsumer) receive(t *rapid.T) {
	switch result := m.pending; {
	case result == nil, result.err == errWaiting:
		return
	case errors.Is(result.err, ErrFencedEpoch), errors.Is(result.err, ErrUnknownMember):
		t.Fatalf("%s is evicted although it follows the protocol: %v", m.MemberID, result.err)
	case result.err != nil:
	case result.value.Epoch < m.Generation:
		t.Fatalf("the epoch of %s falls from %d to %d", m.MemberID, m.Generation, result.value.Epoch)
	default:
		m.note(result.value)
		for _, p := range m.assigned {
			m.Owned[p.id()] = true
		}
	}
	m.pending = nil
}

// Assignments, writes and replies are delayed, writes fail, and leaders change, in any order.
func TestNoPartitionHasTwoOwners(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		r := newConsumerRig(t)
		r.catalog.sizes["u"] = 3
		var members [3]*modelConsumer
		joins := 0
		replace := func(i int) {
			joins++
			members[i] = &modelConsumer{consumer: r.consumer(fmt.Sprint(joins))}
			members[i].Assignor = rapid.SampledFrom([]string{"", "range"}).Draw(rt, "assignor")
		}
		for i := range members {
			replace(i)
		}
		anyMember := func() *modelConsumer { return rapid.SampledFrom(members[:]).Draw(rt, "member") }
		step := func(m *modelConsumer) {
			if m.receive(rt); m.pending == nil {
				request := *m.consumer
				request.Owned = map[PartitionID]bool{}
				for p := range m.Owned {
					request.Owned[p] = true
				}
				m.pending = request.send()
			}
		}
		rt.Repeat(map[string]func(*rapid.T){
			"heartbeat": func(*rapid.T) { step(anyMember()) },
			"round":     func(*rapid.T) { r.settle(); step(members[0]); step(members[1]); step(members[2]); r.settle() },
			"release":   func(*rapid.T) { anyMember().adopt() },
			"lose a reply": func(*rapid.T) {
				if m := anyMember(); m.pending != nil && m.pending.err == nil {
					m.pending = nil
				}
			},
			"subscribe": func(*rapid.T) {
				anyMember().Topics = rapid.SampledFrom([][]string{{"t"}, {"u"}, {"t", "u"}}).Draw(rt, "topics")
			},
			"leave": func(*rapid.T) {
				i := rapid.IntRange(0, 2).Draw(rt, "slot")
				members[i].Generation = LeaveEpoch
				members[i].send()
				replace(i)
			},
			"assign":    func(*rapid.T) { r.assign() },
			"defer":     func(*rapid.T) { r.indebt(maxDebt) },
			"replicate": func(*rapid.T) { r.replicate() },
			"fail writes": func(*rapid.T) {
				for _, w := range r.leader.Writes() {
					w.Fail(nil)
				}
			},
			"failover": func(*rapid.T) { r.failover() },
			"grow": func(*rapid.T) {
				r.catalog.sizes["u"]++
				r.catalog.index++
			},
			"": func(*rapid.T) { checkOwners(rt, members[:]) },
		})
		for range 2 * ConsumerSessionTimeout / (5 * time.Second) {
			for _, m := range members {
				m.Topics = []string{"t", "u"}
				step(m)
				m.adopt()
			}
			r.settle()
			r.pass(5 * time.Second)
			checkOwners(rt, members[:])
		}
		if owned, want := checkOwners(rt, members[:]), int(4+r.catalog.sizes["u"]); owned != want {
			rt.Fatalf("%d of %d partitions have an owner", owned, want)
		}
	})
}

func checkOwners(t *rapid.T, members []*modelConsumer) int {
	owners := map[PartitionID]string{}
	for _, m := range members {
		for p := range m.Owned {
			if owners[p] != "" {
				t.Fatalf("%v belongs to %s and %s", p, owners[p], m.MemberID)
			}
			owners[p] = m.MemberID
		}
	}
	return len(owners)
}
