package recovery

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"testing"

	"github.com/whippetmq/whippet/internal/replica/membership"
	"github.com/whippetmq/whippet/internal/testkit/testrace"
)

// sampleRate says, by the number of replicas, which fraction of the states runs without WHIPPET_SLOW=1.
var sampleRate = [maxReplicas + 1]float64{2: 1, 3: 0.02, 4: 0.002, 5: 0.01}

func histories() []*history {
	return []*history{
		founded(1, 2).withRecords(),
		founded(1, 2, 3).withRecords(),
		founded(1, 2, 3, 4, 5).withRecords(),
		founded(1, 2).movedTo(2),
		founded(1, 2, 3).movedTo(2, 3),
		founded(1, 2, 3).movedTo(3),
		founded(1).movedTo(2),
		founded(1).movedTo(1, 2, 3),
		founded(1, 2).movedTo(1, 2, 3),
		founded(1, 2).movedTo(2, 3),
		founded(1, 2, 3).movedTo(2, 3, 4),
		founded(1, 2, 3).movedTo(3, 4),
		founded(1).movedTo(2).canceledAfter(membership.Promote),
		founded(1, 2).movedTo(2, 3).canceledAfter(membership.AddLearner),
		founded(1, 2).movedTo(2, 3).canceledAfter(membership.Promote),
		founded(1, 2, 3).movedTo(3).canceledAfter(membership.Demote),
		founded(1, 2, 3).movedTo(2, 3, 4).canceledAfter(membership.Promote),
	}
}

// properties must hold for a group that has run. Each returns false if it is violated.
var properties = []struct {
	name  string
	holds func(g *group) bool
}{
	{"within the guarantees, a leader is elected", func(g *group) bool {
		return !g.withinGuarantees() || len(g.winners) > 0
	}},
	{"within the guarantees, every winner has all acknowledged records", func(g *group) bool {
		return !g.withinGuarantees() || g.winnersHave(g.commit)
	}},
	{"after a lost disk, every winner has the acknowledged records that any replica had left", func(g *group) bool {
		return !g.mustKeepLastCopy() || g.winnersHave(g.survivingCommit())
	}},
	{"after a lost disk, the last copy of an acknowledged record is not set aside", func(g *group) bool {
		hasAll := func(m *member) bool { return m.shared >= g.lastRecord(g.survivingCommit()) }
		return !g.mustKeepLastCopy() || slices.ContainsFunc(g.members, hasAll)
	}},
	{"after power failures alone, a leader is elected", func(g *group) bool {
		return g.count(fault.isPowerFailure) < g.count(anyFault) || len(g.winners) > 0
	}},
	{"a leader is elected if the longest log knows that it votes", func(g *group) bool {
		return len(g.winners) > 0 || !g.longestLogCanWin()
	}},
	{"a winner that lacks an acknowledged record knows that its log is truncated", func(g *group) bool {
		return !slices.ContainsFunc(g.winners, func(v victory) bool { return v.shared < g.lastRecord(g.commit) && !v.truncated })
	}},
	{"a single fault truncates no log in a group of three or more that is not moving", func(g *group) bool {
		single := g.current.Epoch == 0 && g.count(anyFault) == 1
		return !single || len(g.replicas) < 3 || !slices.ContainsFunc(g.winners, func(v victory) bool { return v.truncated })
	}},
	{"if a learner stops the election, a replica names it", func(g *group) bool {
		return len(g.winners) > 0 || g.namesLearnerAhead()
	}},
}

// TestEnumeration runs the recovery election in the leaderless states of small groups. The states are all combinations of:
//
//   - a history of membership changes, some of them canceled;
//   - the length of each log, including records that the former voters commit during a promotion;
//   - whether each replica knows that its last configuration entry is committed;
//   - up to two faults, or a power failure of all nodes;
//   - at most one twist: divergent terms, an outdated assignment, or lost messages.
//
// It runs a fixed sample of them, and all with WHIPPET_SLOW=1.
func TestEnumeration(t *testing.T) {
	testrace.SkipSequential(t)
	for _, h := range histories() {
		t.Run(h.name, func(t *testing.T) {
			t.Parallel()
			rate := sampleRate[len(h.replicas)]
			if os.Getenv("WHIPPET_SLOW") == "1" {
				rate = 1
			}
			random := rand.New(rand.NewPCG(1, 1))
			var results tally
			for s := range h.states(func() bool { return random.Float64() < rate }) {
				results.check(s)
			}
			results.report(t)
		})
	}
}

// tally counts the outcomes of one history.
type tally struct {
	states, stopped int
	violations      map[string]int
	examples        map[string]string
}

func (r *tally) check(s *state) {
	g := newGroup(s)
	g.run()
	r.states++
	if len(g.winners) == 0 {
		r.stopped++
	}
	for _, p := range properties {
		if p.holds(g) {
			continue
		}
		if r.violations == nil {
			r.violations = map[string]int{}
			r.examples = map[string]string{}
		}
		r.violations[p.name]++
		if r.examples[p.name] == "" {
			r.examples[p.name] = fmt.Sprintf("%vwinners: %+v", s, g.winners)
		}
	}
}

func (r *tally) report(t *testing.T) {
	t.Logf("%s: of %d states, %d stop for an operator", t.Name(), r.states, r.stopped)
	if r.states == 0 {
		t.Error("the history has no states")
	}
	for _, p := range properties {
		if r.violations[p.name] > 0 {
			t.Errorf("%d states violate %q, for example:\n%s", r.violations[p.name], p.name, r.examples[p.name])
		}
	}
}

// withinGuarantees reports whether the group must survive the faults: every quorum has an intact voter, and a quorum is alive.
func (s *state) withinGuarantees() bool {
	return s.count(anyFault) <= s.factor/2 && s.count(func(f fault) bool { return f == dead }) <= (s.factor-1)/2
}

// mustKeepLastCopy reports whether a disk was lost. The exception is a sole voter that has lost its tail: it does not wait for the
// replicas that are being removed, so it cannot know of their disks, and loses what one replica may lose in any power failure.
func (s *state) mustKeepLastCopy() bool {
	voters := s.configAt(observer, s.commit).Voters()
	soleVoterLostTail := len(voters) == 1 && s.faults[slices.Index(s.replicas, voters[0])] == lostTail
	return s.count(fault.isDiskLoss) > 0 && !soleVoterLostTail
}

// survivingCommit returns the highest committed index that a replica still had after the faults.
func (s *state) survivingCommit() (index uint64) {
	for i := range s.replicas {
		index = max(index, min(s.kept(i), s.commit))
	}
	return index
}

// winnersHave reports whether every winner has the records up to index.
func (g *group) winnersHave(index uint64) bool {
	return !slices.ContainsFunc(g.winners, func(v victory) bool { return v.shared < g.lastRecord(index) })
}

// longestLogs returns the replicas that have entries, and that no other is ahead of.
func (g *group) longestLogs() []*member {
	return slices.DeleteFunc(slices.Clone(g.members), func(m *member) bool {
		return m.status.LogIndex == 0 || slices.ContainsFunc(g.members, func(o *member) bool { return o.end().aheadOf(m.end()) })
	})
}

// longestLogCanWin reports whether one of the longest logs knows that it votes, and none of those lacks a quorum of live voters.
func (g *group) longestLogCanWin() (can bool) {
	for _, m := range g.longestLogs() {
		config := m.status.Members
		if !config.IsVoter(m.id) {
			continue
		}
		if !isQuorum(config, func(id uint64) bool { return g.member(id) != nil }) {
			return false
		}
		can = true
	}
	return can
}

// namesLearnerAhead reports whether some replica names one of the longest logs, if those all belong to learners.
func (g *group) namesLearnerAhead() bool {
	longest := g.longestLogs()
	if len(longest) == 0 || slices.ContainsFunc(longest, func(m *member) bool { return m.status.Members.IsVoter(m.id) }) {
		return true
	}
	return slices.ContainsFunc(g.members, func(m *member) bool { return slices.Contains(longest, g.member(m.machine.LearnerAhead())) })
}
