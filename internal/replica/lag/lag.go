// Package lag measures how far the followers of one group are behind their leader, in time and in bytes. It has no clock and does no I/O.
//
// A follower has caught up if it can get the rest of the log within about an election timeout. Only then may it take over, become a voter
// or return to the in-sync replicas. It leaves those at a higher lag, so that a burst does not make it flap.
package lag

import (
	"slices"
	"time"
)

const (
	caughtUpBytes = 32 << 20
	inSyncBytes   = 256 << 20
	// inSyncTimeouts is the age, in election timeouts, of the oldest entry that an in-sync follower may lack.
	inSyncTimeouts = 5
)

// Mark is the end of the leader's log at some time.
type Mark struct {
	At    time.Duration
	Index uint64
	Bytes uint64 // a counter of all appends
}

// Follower is what the leader knows of another replica.
type Follower struct {
	ID    uint64
	Match uint64 // the last index that it has acknowledged
	// Absent means that it is down or stopped. Confirmed means that its present process has answered this leader.
	Absent, Confirmed bool
	// Suspect means that it has said that it may have lost data.
	Suspect bool
}

// Tracker follows a group during one term.
type Tracker struct {
	timeout time.Duration
	now     time.Duration
	// marks ascend. All but the first are younger than inSyncTimeouts, and the lag of a follower that lacks the first is unknown.
	marks  []Mark
	behind []straggler
}

// straggler is a follower that is out of sync, or will be unless it recovers within half an election timeout. That grace covers a new
// leader's first round trip, so a suspect follower gets none.
type straggler struct {
	id    uint64
	since time.Duration
	out   bool
}

// New returns a tracker for a log that ends at end.
func New(electionTimeout time.Duration, end Mark) *Tracker {
	return &Tracker{timeout: electionTimeout, now: end.At, marks: []Mark{end}}
}

// Observe takes the state at a tick, and reports each follower that has fallen out of sync, or is no longer so.
func (t *Tracker) Observe(end Mark, followers []Follower, report func(id uint64, out bool)) {
	if t.now = end.At; end.Index > t.marks[len(t.marks)-1].Index {
		t.marks = append(t.marks, end)
	}
	t.behind = slices.DeleteFunc(t.behind, func(s straggler) bool {
		i := slices.IndexFunc(followers, func(f Follower) bool { return f.ID == s.id })
		resolved := i < 0 || t.inSync(followers[i], s.out)
		if resolved && s.out {
			report(s.id, false)
		}
		return resolved
	})
	least := end.Index
	for _, f := range followers {
		least = min(least, f.Match)
		if t.find(f.ID) == nil && !t.inSync(f, false) {
			t.behind = append(t.behind, straggler{id: f.ID, since: t.now})
		}
		s := t.find(f.ID)
		if s != nil && !s.out && (f.Suspect || t.now-s.since >= t.timeout/2) {
			s.out = true
			report(f.ID, true)
		}
	}
	for len(t.marks) > 1 && (t.marks[1].Index <= least || t.now-t.marks[1].At > inSyncTimeouts*t.timeout) {
		t.marks = slices.Delete(t.marks, 0, 1)
	}
}

// SetOutOfSync declares exactly these followers out of sync until the next Observe, and reports the changes.
func (t *Tracker) SetOutOfSync(ids []uint64, report func(id uint64, out bool)) {
	t.behind = slices.DeleteFunc(t.behind, func(s straggler) bool {
		stays := s.out && slices.Contains(ids, s.id)
		if s.out && !stays {
			report(s.id, false)
		}
		return !stays
	})
	for _, id := range ids {
		if t.find(id) == nil {
			t.behind = append(t.behind, straggler{id: id, out: true})
			report(id, true)
		}
	}
}

func (t *Tracker) inSync(f Follower, wasOut bool) bool {
	if f.Absent || f.Suspect {
		return false
	}
	if wasOut {
		return f.Confirmed && t.within(f.Match, t.timeout, caughtUpBytes)
	}
	return t.within(f.Match, inSyncTimeouts*t.timeout, inSyncBytes)
}

// CaughtUp reports whether a follower has caught up. One with all committed entries has, unless it is stuck before the others: its lag is
// then that of the whole quorum. t may be nil.
func (t *Tracker) CaughtUp(id, match, commit uint64) bool {
	if t == nil {
		return match >= commit
	}
	s := t.find(id)
	return match >= commit && (s == nil || !s.out) || t.within(match, t.timeout, caughtUpBytes)
}

// within reports whether the entries after match are no older and no larger than the limits, as of the last tick.
func (t *Tracker) within(match uint64, age time.Duration, bytes uint64) bool {
	i := slices.IndexFunc(t.marks, func(m Mark) bool { return m.Index > match })
	if i <= 0 {
		return i < 0
	}
	has, lacks := t.marks[i-1], t.marks[i]
	entrySize := (lacks.Bytes - has.Bytes) / (lacks.Index - has.Index) // the mean of that tick
	missing := t.marks[len(t.marks)-1].Bytes - lacks.Bytes + entrySize*(lacks.Index-match)
	return t.now-lacks.At <= age && missing <= bytes
}

func (t *Tracker) find(id uint64) *straggler {
	if i := slices.IndexFunc(t.behind, func(s straggler) bool { return s.id == id }); i >= 0 {
		return &t.behind[i]
	}
	return nil
}
