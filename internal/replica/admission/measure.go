package admission

import "time"

// period is the length of the two periods whose commits widen a window.
const period = time.Second

// recentBytes counts the bytes of the current period and of the previous one.
type recentBytes struct {
	number            int64 // of the current period
	current, previous int64
}

func (r *recentBytes) add(now time.Duration, bytes int64) {
	r.rotate(now)
	r.current += bytes
}

func (r *recentBytes) total(now time.Duration) int64 {
	r.rotate(now)
	return r.current + r.previous
}

func (r *recentBytes) rotate(now time.Duration) {
	number := int64(now / period)
	switch number - r.number {
	case 0:
	case 1:
		*r = recentBytes{number: number, previous: r.current}
	default:
		*r = recentBytes{number: number}
	}
}

// latencySample follows one write of a partition at a time to its outcome.
type latencySample struct {
	began time.Duration
	left  int64 // the bytes up to and including that write; 0 = none is followed
	slow  bool  // it has taken longer than both periods, or else the last one has
}

func (l *latencySample) enter(now time.Duration, pending int64) {
	if l.left == 0 {
		l.began = now
		l.left = pending
	}
}

func (l *latencySample) leave(now time.Duration, bytes int64) {
	if l.left == 0 {
		return
	}
	l.left -= min(l.left, bytes)
	late := now-l.began > 2*period
	if late || l.left == 0 {
		l.slow = late
	}
}
