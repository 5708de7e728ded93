package membership

import (
	"cmp"
	"fmt"
	"slices"
)

// Action is what a leader does next to reach its target.
type Action uint8

// The actions, in the order of a move.
const (
	None        Action = iota // the target is reached
	Record                    // commit the assignment to the group's log
	AddLearner                // add Replica as a learner
	CatchUp                   // wait until the learner Replica has caught up
	Promote                   // make the learner Replica a voter
	Transfer                  // transfer the leadership to Replica, because the leader must be demoted
	Demote                    // make the voter Replica a learner
	Remove                    // remove the learner Replica
	AwaitQuorum               // wait until the voters that result from the next change have a healthy quorum
	Verify                    // wait until Replica, which stays, has scrubbed its log
	AwaitRepair               // wait until Replica, which stays, has repaired its log
)

func (a Action) String() string {
	names := [...]string{
		"none", "record", "add learner", "catch up", "promote", "transfer", "demote", "remove", "await quorum", "verify", "await repair",
	}
	if int(a) < len(names) {
		return names[a]
	}
	return fmt.Sprintf("action(%d)", uint8(a))
}

// Step is an action and the raft ID that it concerns, if any.
type Step struct {
	Action  Action
	Replica uint64
}

// Next returns the next step of a leader whose applied configuration is c. healthy lists the replicas, including the leader, that are
// reachable, caught up and not suspect, and matches has the last index of each. No progress is stored anywhere else, so a new leader
// simply continues.
//
// One voter changes at a time. All new voters are promoted before the first old one is demoted, so a move never reduces redundancy. A
// voter is demoted before it is removed: the removal in a log proves that the demotion is committed, so no survivor needs the vote of a
// deleted replica, even after a restart.
func (c *Config) Next(a *Assignment, healthy []uint64, matches map[uint64]uint64) Step {
	// An older assignment is ignored, so a leader whose catalog lags cannot undo a cancellation.
	if a.Epoch > c.target.Epoch {
		return Step{Action: Record}
	}
	if c.Reached(0) {
		return Step{}
	}
	target := &c.target
	for _, id := range c.state.Learners {
		if !target.wants(id) {
			return Step{Remove, id}
		}
	}
	for _, id := range slices.Concat(target.Voters, target.Learners) {
		switch occupant := c.OnNode(Node(id)); {
		case occupant == 0:
			return Step{AddLearner, id}
		case occupant != id && len(c.state.Voters) > 1: // a node has one replica at a time
			return c.demote([]uint64{occupant}, healthy, matches)
		}
	}
	if learners := slices.DeleteFunc(slices.Clone(target.Voters), func(id uint64) bool { return !c.IsLearner(id) }); len(learners) > 0 {
		return c.promote(learners, healthy)
	}
	return c.demote(slices.DeleteFunc(slices.Clone(c.state.Voters), c.keeps), healthy, matches)
}

// promote returns the step that promotes one of the learners. An even number of voters tolerates no more failures than one fewer, and
// depends on one more node. So an odd number grows only by two healthy learners, or by the last one.
func (c *Config) promote(learners, healthy []uint64) Step {
	var ready, copying []uint64
	for _, id := range learners {
		if slices.Contains(healthy, id) {
			ready = append(ready, id)
		} else {
			copying = append(copying, id)
		}
	}
	switch {
	case len(copying) > 0 && len(ready) <= len(c.state.Voters)%2:
		return Step{CatchUp, copying[0]}
	case hasQuorum(append(slices.Clone(c.state.Voters), ready[0]), healthy):
		return Step{Promote, ready[0]}
	}
	return Step{Action: AwaitQuorum}
}

// demote returns the step that demotes one of the surplus voters. The leader is the last.
//
// A replica with a full disk may still be healthy for a moment, but never catches up. So the shortest log leaves first, and the longest
// takes over the leadership.
func (c *Config) demote(surplus, healthy []uint64, matches map[uint64]uint64) Step {
	shortestFirst := func(a, b uint64) int { return cmp.Compare(matches[a], matches[b]) }
	longestFirst := func(a, b uint64) int { return shortestFirst(b, a) }
	for _, id := range slices.SortedStableFunc(slices.Values(surplus), shortestFirst) {
		if id != c.self && hasQuorum(without(c.state.Voters, id), healthy) {
			return Step{Demote, id}
		}
	}
	if slices.Contains(surplus, c.self) {
		for _, id := range slices.SortedStableFunc(slices.Values(c.target.Voters), longestFirst) {
			if c.IsVoter(id) && slices.Contains(healthy, id) {
				return Step{Transfer, id}
			}
		}
	}
	return Step{Action: AwaitQuorum}
}

// Staying returns the voters that the target keeps. If it keeps none of them, it returns all but the one that leaves next.
func (c *Config) Staying(leaving uint64) []uint64 {
	if kept := slices.DeleteFunc(slices.Clone(c.state.Voters), c.drops); len(kept) > 0 {
		return kept
	}
	return without(c.state.Voters, leaving)
}

// ReplacesVoter reports whether the next promotion makes the number of voters even until a demotion follows.
func (c *Config) ReplacesVoter() bool {
	return len(c.state.Voters)%2 == 1 && slices.ContainsFunc(c.state.Voters, c.drops)
}

func (c *Config) keeps(voter uint64) bool { return slices.Contains(c.target.Voters, voter) }
func (c *Config) drops(voter uint64) bool { return !c.keeps(voter) }

// TargetVoters returns a copy of the voters of the target.
func (c *Config) TargetVoters() []uint64 { return slices.Clone(c.target.Voters) }

// LowersRedundancy reports whether a quorum of the present voters may include less than a quorum of those that remain after a step.
func (c *Config) LowersRedundancy(s Step) bool {
	return s.Action == Demote && len(c.state.Voters)%2 == 1
}

// MatchWithout returns the highest index that a quorum of the voters other than leaving has, given the last index of each replica.
func (c *Config) MatchWithout(leaving uint64, matches map[uint64]uint64) uint64 {
	var indexes []uint64
	for _, id := range without(c.state.Voters, leaving) {
		indexes = append(indexes, matches[id])
	}
	slices.Sort(indexes)
	return indexes[(len(indexes)-1)/2]
}

func hasQuorum(voters, healthy []uint64) bool {
	n := 0
	for _, id := range voters {
		if slices.Contains(healthy, id) {
			n++
		}
	}
	return n > len(voters)/2
}
