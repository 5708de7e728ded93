package coordinator

import (
	"fmt"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/storage/record"
)

// churnRig sends one request per millisecond, each when the previous one has been answered.
type churnRig struct {
	*consumerRig

	share    bool
	assigned int // the members of all assignments
}

// finish is settle without the comparison of the replicas, which takes time for the whole group.
func (r *churnRig) finish() {
	for a := r.leader.NextAssignment(); a != nil; a = r.leader.NextAssignment() {
		r.assigned += len(a.members)
		a.Compute(r.t.Context(), r.catalog)
		r.do(func(l *Leader) { l.FinishAssignment(a) })
		for more := true; more; {
			r.do(func(l *Leader) { more = l.ResumeWaiters(a) })
		}
	}
	for _, w := range r.leader.Writes() {
		r.want(r.leader.Apply(record.Entry{Data: r.leader.Admit(w)}, []replica.Request{w}), nil)
	}
}

func (r *churnRig) elapse(d time.Duration) {
	for range d / time.Millisecond {
		r.now += time.Millisecond
		if r.now%(100*time.Millisecond) == 0 {
			r.do(func(l *Leader) { l.Tick() })
			r.finish()
		}
	}
}

func (r *churnRig) beat(c *consumer) {
	r.t.Helper()
	r.elapse(time.Millisecond)
	var result *ConsumerReply
	done := func(reply ConsumerReply, err error) {
		r.want(err, nil)
		result = &reply
	}
	c.adopt()
	if r.share {
		h := ShareHeartbeat{Group: "g", MemberID: c.MemberID, Epoch: c.Generation, Topics: c.Topics}
		r.do(func(l *Leader) { l.ShareHeartbeat(alice, h, done) })
	} else {
		r.do(func(l *Leader) { l.ConsumerHeartbeat(alice, c.ConsumerHeartbeat, done) })
	}
	r.finish()
	if result == nil {
		r.t.Fatalf("member %s waits for a deferred assignment", c.MemberID)
	}
	c.note(*result)
}

func TestFillingAndEmptyingAGroupTakeLinearWork(t *testing.T) {
	// One assignment per change would have 1,000 members on average.
	const size, maxWork = 2000, 15 * 2000
	for share, partitionsEach := range map[bool]int{false: 1, true: 16} {
		t.Run(fmt.Sprint("share: ", share), func(t *testing.T) {
			r := &churnRig{consumerRig: newConsumerRig(t), share: share}
			r.catalog.sizes["t"] = size
			members := make([]*consumer, size)
			for i := range members {
				members[i] = r.consumer(fmt.Sprint(i))
				r.beat(members[i])
			}
			r.elapse(maxDebt)
			if c := r.leader.leader.activeConsumers("g"); c.assigned != c.version {
				t.Fatal("the deferred assignment needs a request")
			}
			for range 3 { // to revoke, to release and to assign
				for _, m := range members {
					r.beat(m)
				}
			}
			for _, m := range members {
				if len(m.assigned) != partitionsEach {
					t.Fatalf("member %s has %d partitions, want %d", m.MemberID, len(m.assigned), partitionsEach)
				}
			}
			filling := r.assigned
			for _, m := range members {
				m.Generation = LeaveEpoch
				r.beat(m)
			}
			if emptying := r.assigned - filling; max(filling, emptying) > maxWork {
				t.Errorf("the assignments had %d members for filling and %d for emptying, want at most %d", filling, emptying, maxWork)
			}
		})
	}
}

// indebt defers the assignments of the group for a time.
func (r *consumerRig) indebt(d time.Duration) {
	r.do(func(l *Leader) {
		if c := l.activeConsumers("g"); c != nil {
			c.debtFreeAt = r.now + maxDebt + d
		}
	})
}

func TestMemberReturnsSoonForADeferredAssignment(t *testing.T) {
	r := newConsumerRig(t)
	r.catalog.sizes["u"] = 1
	a := r.consumer("a")
	a.want("2: t0 t1 t2 t3")
	r.indebt(time.Millisecond)
	a.Topics = []string{"t", "u"}
	a.adopt()
	result := a.send()
	r.settle()
	if want := MinHeartbeatInterval / reconcilingSpeedup; result.value.Interval != want || len(result.value.Assignment) != 4 {
		t.Fatalf("got %+v, want the previous assignment and an interval of %v", result.value, want)
	}
	r.now += time.Millisecond // without a tick
	a.want("3: t0 t1 t2 t3 u0")
}

func TestWaitEndsWhenTheNextAssignmentIsDeferred(t *testing.T) {
	r := newConsumerRig(t)
	r.consumer("a").send()
	running := r.leader.NextAssignment()
	late := r.consumer("b").send()
	running.Compute(t.Context(), r.catalog)
	r.indebt(0)
	r.do(func(l *Leader) { l.FinishAssignment(running) })
	r.replicate()
	if late.err != nil || late.value.Epoch == 0 || r.leader.NextAssignment() != nil {
		t.Fatalf("got %+v, want a reply without a further assignment", late)
	}
}

func TestJoinsOfAnOverfullGroupAreNotDeferred(t *testing.T) {
	r := newConsumerRig(t)
	r.catalog.sizes["u"] = maxGroupBytes / partitionOverhead
	r.consumer("a").want("2: t0 t1 t2 t3")
	r.indebt(0)
	for _, id := range []string{"b", "c"} {
		c := r.consumer(id)
		c.Topics = []string{"u"}
		r.want(c.beat(), ErrGroupFull)
	}
}
