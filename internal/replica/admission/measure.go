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
	left  int64         // the bytes up to and including that write; 0 = none is followed
	took  time.Duration // by the last such write, or by this one so far if that is longer
}

func (l *latencySample) slow() bool { return l.took > 2*period }

// age returns for how long the followed write has been pending, or 0 if there is none.
func (l *latencySample) age(now time.Duration) time.Duration {
	if l.left == 0 {
		return 0
	}
	return now - l.began
}

// recentPart returns how much of a commit counts for the current period. Writes that enter together commit together, however long their
// replication takes. If such a burst counted in full, each one would be larger than the last, without a limit.
func (l *latencySample) recentPart(committed int64) int64 {
	if l.took <= period {
		return committed
	}
	return int64(float64(committed) * float64(period) / float64(l.took))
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
	took := now - l.began
	if took > l.took || l.left == 0 {
		l.took = took
	}
}
