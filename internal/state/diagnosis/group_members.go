package diagnosis

import "time"

const (
	// A group keeps rebalancing after minRebalances in a series that spans rebalancingAfter, with no pause longer than rebalanceGap.
	minRebalances    = 5
	rebalancingAfter = 3 * time.Minute
	rebalanceGap     = 90 * time.Second
	// A group keeps restarting after minRestarts that span restartingAfter. RestartGap exceeds the longest back-off of Kubernetes.
	minRestarts     = 3
	restartingAfter = 2 * time.Minute
	RestartGap      = 7 * time.Minute
)

// series counts events that follow each other closely.
type series struct {
	first, last time.Time
	count       int
}

// extend continues the series, and reports whether it has begun a new one because the pause was too long.
func (s *series) extend(now time.Time, gap time.Duration) (begun bool) {
	begun = now.Sub(s.last) > gap
	if begun {
		*s = series{first: now}
	}
	s.last = now
	return begun
}

func (s *series) persists(now time.Time, count int, span, gap time.Duration) bool {
	return s.count >= count && s.last.Sub(s.first) >= span && now.Sub(s.last) <= gap
}

// membership follows a group's generation number, which also counts the joins and leaves between two samples.
//
// A deployment or a scale-out is a series of rebalances too, but its new members stay. So a rebalance counts only if a member has left that
// joined during the series, or if no change of the members explains it.
type membership struct {
	generation uint64
	members    map[string]bool // true if it has joined during the series
	changed    bool            // the members changed in the last sample; a cooperative rebalance may end in the next
	rebalances series
}

func newMembership(s GroupSample) membership {
	m := membership{generation: s.Generation, members: make(map[string]bool, len(s.Members)), changed: true}
	for _, id := range s.Members {
		m.members[id] = false
	}
	return m
}

// observe reports whether the group has started again after it was empty. If it has offsets, each such run has its own series of
// rebalances: only their progress tells a scheduled job from a crash loop.
func (m *membership) observe(now time.Time, s GroupSample, hasOffsets bool) (restarted bool) {
	before := *m
	m.changed = false
	if s.Generation == before.generation {
		return false
	}
	begun := m.rebalances.extend(now, rebalanceGap)
	m.generation = s.Generation
	m.members = make(map[string]bool, len(s.Members))
	stayed := 0
	for _, id := range s.Members {
		newcomer, known := before.members[id]
		m.members[id] = !known || newcomer && !begun
		if known {
			stayed++
		}
	}
	m.changed = stayed != len(before.members) || stayed != len(m.members)
	leftAndJoined := s.Generation-before.generation >= 2
	wasEmpty := stayed == 0 && (len(before.members) == 0 || len(m.members) == 0 || leftAndJoined)
	switch {
	case wasEmpty && hasOffsets:
		m.rebalances = series{}
	case !begun && m.hasLostNewcomer(before.members), !m.changed && !before.changed:
		m.rebalances.count++
	}
	return wasEmpty && (len(m.members) > 0 || len(before.members) == 0 && leftAndJoined)
}

func (m *membership) hasLostNewcomer(before map[string]bool) bool {
	for id, newcomer := range before {
		_, stays := m.members[id]
		if newcomer && !stays {
			return true
		}
	}
	return false
}

func keepsRebalancing(now time.Time, rebalances series) bool {
	return rebalances.persists(now, minRebalances, rebalancingAfter, rebalanceGap)
}
