package coordinator

import "time"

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
