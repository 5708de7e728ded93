package coordinator

import (
	"time"

	"github.com/whippetmq/whippet/internal/base/scale"
)

// timestamp returns the time for a record. Unlike l.now, which drives the timers, it follows the wall clock.
func (l *Leader) timestamp() time.Duration {
	if l.machine.cfg.Clock == nil {
		return l.now
	}
	return time.Duration(l.machine.cfg.Clock.Now()) * time.Microsecond
}

// cutoff returns the timestamp before which records have exceeded an age.
func (l *Leader) cutoff(age time.Duration) time.Duration {
	if l.machine.cfg.Clock == nil {
		return l.now - age
	}
	return time.Duration(l.machine.cfg.Clock.Cutoff(uint64(age.Microseconds()))) * time.Microsecond
}

// emptyGroupCutoff is the cutoff for groups without members and offsets. They hold no data but count against their owner's limit, so
// they also expire while a wrong wall clock holds back the other cutoffs: a timestamp is old enough once the leader's time says so.
func (l *Leader) emptyGroupCutoff() time.Duration {
	age := scale.EmptyGroup.Or(groupRetention)
	now := l.timestamp()
	l.emptyGroups.Sample(l.now, age, uint64(now.Microseconds()))
	aged := time.Duration(l.emptyGroups.Aged()) * time.Microsecond
	watched := min(aged, now-age) // the wall clock may have stepped back since
	return max(l.cutoff(age), watched)
}
