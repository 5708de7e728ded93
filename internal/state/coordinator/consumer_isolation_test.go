package coordinator

import (
	"context"
	"fmt"
	"strings"
	"testing"
)

// An assignment can take minutes, if its patterns are expensive.
func TestSlowAssignmentsDoNotBlockOtherUsers(t *testing.T) {
	r := newConsumerRig(t)
	for i := range 100 {
		h := r.consumer("m").ConsumerHeartbeat
		h.Group = fmt.Sprint("slow", i)
		r.do(func(l *Leader) { l.ConsumerHeartbeat(bob, h, func(ConsumerReply, error) {}) })
	}
	var slow []*Assignment
	for a := r.leader.NextAssignment(); a != nil; a = r.leader.NextAssignment() {
		slow = append(slow, a)
	}
	r.consumer("a").want("2: t0 t1 t2 t3")

	for _, a := range slow {
		a.Compute(context.Background(), r.catalog)
		r.do(func(l *Leader) { l.FinishAssignment(a) })
	}
	r.settle()
	for id, g := range r.leader.leader.active {
		if g.consumers.assigned != g.consumers.version {
			t.Errorf("group %s has no assignment", id)
		}
	}
}

// Each distinct subscription with a pattern is matched against all topics, and holds a list of its matches.
func TestDistinctPatternsOfGroupAreLimited(t *testing.T) {
	r := newConsumerRig(t)
	join := func(id string, pattern int, topics ...string) error {
		c := r.consumer(id)
		c.Pattern, c.Topics = new(fmt.Sprint(".*|", pattern)), topics
		return c.beat()
	}
	for i := range maxPatterns {
		r.want(join(fmt.Sprint(i), i), nil)
	}
	r.want(join("new pattern", maxPatterns), ErrGroupFull)
	r.want(join("new names", 0, "u"), ErrGroupFull)
	r.want(join("1", maxPatterns), nil) // in place of its own
	r.want(join("same pattern", 0), nil)
	r.want(r.consumer("no pattern").beat(), nil)
}

func TestOversizedSubscriptionRemovesOnlyItsMember(t *testing.T) {
	r := newConsumerRig(t)
	a, b := r.consumer("a"), r.consumer("b")
	a.want("2: t0 t1 t2 t3")
	r.catalog.sizes["u"], b.Topics = maxGroupBytes/partitionOverhead, []string{"u"}
	joined := b.send()
	r.pass(maxTargetWait) // the assignment is slow, so the join is answered without it
	r.settle()
	r.want(joined.err, nil)
	b.note(joined.value)
	r.want(a.beat(), nil)
	r.want(b.beat(), ErrGroupFull)
	if r.want(a.beat(), nil); len(a.assigned) != 4 {
		t.Errorf("a has %d partitions", len(a.assigned))
	}

	r.changeCatalog(func(c *testCatalog) { c.sizes["t"] = c.sizes["u"] })
	r.want(a.beat(), ErrGroupFull) // no member has changed
}

// The parser folds the case of a range one code point at a time, and copies a table for each Unicode class.
func TestPatternsThatAreExpensiveToParse(t *testing.T) {
	for _, class := range []string{`[B-\x{1e942}]`, "[B-\U0001e942]", `\pL`, `\P{Lu}`} {
		if err := CheckPattern("(?i)" + class + "+"); err != nil {
			t.Errorf("%s: %v", class, err)
		}
		if err := CheckPattern("(?i)" + strings.Repeat(class, 600)); err == nil {
			t.Errorf("600 times %s is accepted", class)
		}
	}
}
