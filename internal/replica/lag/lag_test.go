package lag

import (
	"testing"
	"time"
)

// leader has one follower, and an election timeout of ten ticks.
type leader struct {
	*Tracker

	end      Mark
	follower Follower
	out      bool
}

func newLeader(match uint64) *leader {
	end := Mark{At: time.Hour, Index: 100}
	return &leader{Tracker: New(time.Second, end), end: end, follower: Follower{ID: 2, Match: match, Confirmed: true}}
}

// run appends entries of a size in each tick, of which the follower stores some.
func (l *leader) run(ticks int, entries, size, stored uint64) {
	for range ticks {
		l.end = Mark{l.end.At + 100*time.Millisecond, l.end.Index + entries, l.end.Bytes + entries*size}
		l.follower.Match = min(l.follower.Match+stored, l.end.Index)
		l.Observe(l.end, []Follower{l.follower}, func(_ uint64, out bool) { l.out = out })
	}
}

func TestLag(t *testing.T) {
	for name, c := range map[string]struct {
		match         uint64
		play          func(*leader)
		caughtUp, out bool
	}{
		"idle":                       {100, func(l *leader) { l.run(1000, 0, 0, 0) }, true, false},
		"many small entries":         {100, func(l *leader) { l.run(2, 5000, 100, 0); l.run(1000, 5000, 100, 5000) }, true, false},
		"few large entries":          {100, func(l *leader) { l.run(1, 50, 1<<20, 0) }, false, false},
		"most of a burst":            {100, func(l *leader) { l.run(1, 50, 1<<20, 40) }, true, false},
		"a pause":                    {100, func(l *leader) { l.run(40, 1, 100, 0) }, false, false},
		"stuck before one entry":     {100, func(l *leader) { l.run(1, 1, 100, 0); l.run(60, 0, 0, 0) }, false, true},
		"too many bytes":             {100, func(l *leader) { l.run(10, 100, 1<<20, 0) }, false, true},
		"slower than the producers":  {100, func(l *leader) { l.run(1000, 10, 100, 9) }, false, true},
		"a new leader's first probe": {0, func(l *leader) { l.run(3, 0, 0, 0) }, false, false},
		"behind before the election": {99, func(l *leader) { l.run(6, 0, 0, 0) }, false, true},
		"half recovered":             {100, func(l *leader) { l.run(60, 1, 100, 0); l.run(30, 1, 100, 2) }, false, true},
		"recovered":                  {100, func(l *leader) { l.run(60, 1, 100, 0); l.run(55, 1, 100, 2) }, true, false},
		"emptied":                    {100, func(l *leader) { l.run(9, 1, 100, 1); l.follower.Match = 0; l.run(6, 0, 0, 0) }, false, true},
	} {
		l := newLeader(c.match)
		c.play(l)
		if got := l.CaughtUp(2, l.follower.Match, l.end.Index); got != c.caughtUp || l.out != c.out || len(l.marks) > 52 {
			t.Errorf("%s: caught up %t, out of sync %t, %d marks", name, got, l.out, len(l.marks))
		}
	}
}

// The match of a restarted follower is that of its former process, and perhaps of another disk.
func TestAbsentFollowerReturnsOnceConfirmed(t *testing.T) {
	l := newLeader(100)
	for _, step := range []struct{ absent, confirmed, out bool }{{true, true, true}, {false, false, true}, {false, true, false}} {
		l.follower.Absent, l.follower.Confirmed = step.absent, step.confirmed
		if l.run(6, 0, 0, 0); l.out != step.out {
			t.Errorf("%+v: out of sync %t", step, l.out)
		}
	}
}

func TestSuspectFollowerGetsNoGrace(t *testing.T) {
	l := newLeader(100)
	l.follower.Suspect = true
	l.run(1, 0, 0, 0)
	if !l.out {
		t.Error("a suspect follower is in sync")
	}
	l.follower.Suspect = false
	l.run(1, 0, 0, 0)
	if l.out {
		t.Error("a follower that has recovered is out of sync")
	}
}

func TestFollowerThatBlocksCommitsHasNotCaughtUp(t *testing.T) {
	l := newLeader(100)
	if l.run(20, 1, 100, 0); !l.CaughtUp(2, 100, 100) {
		t.Error("a member of a slow quorum has not caught up")
	}
	if l.run(40, 0, 0, 0); l.CaughtUp(2, 100, 100) {
		t.Error("a stuck follower has caught up")
	}
}
