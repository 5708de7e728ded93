package quota

import (
	"maps"
	"sync"
	"time"
)

const (
	// throttleGap is the pause that ends a Throttle.
	throttleGap = 30 * time.Second
	// maxThrottles bounds the current ones. Further users are not recorded.
	maxThrottles = 1024
)

// Throttle is a current period in which a quota has held a user back again and again.
type Throttle struct {
	User string
	Key  Key
	// Age is the time since it began, and Length that from then to its latest delay.
	Age, Length time.Duration
}

type throttleKey struct {
	user string
	key  Key
}

type period struct{ from, to time.Duration }

type throttleTable struct {
	mu      sync.Mutex
	periods map[throttleKey]period
	swept   time.Duration
}

func (t *throttleTable) record(k throttleKey, now, delay time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.periods == nil {
		t.periods = map[throttleKey]period{}
	}
	if now-t.swept >= sweepPause {
		t.sweep(now)
	}
	if p, known := t.periods[k]; known {
		t.periods[k] = period{p.from, max(p.to, now+delay)}
	} else if len(t.periods) < maxThrottles {
		t.periods[k] = period{now, now + delay}
	}
}

// sweep requires t.mu.
func (t *throttleTable) sweep(now time.Duration) {
	maps.DeleteFunc(t.periods, func(_ throttleKey, p period) bool { return now-p.to > throttleGap })
	t.swept = now
}

// Throttles returns the current ones, in no particular order.
func (l *Limiter) Throttles() (current []Throttle) {
	t, now := &l.throttles, l.now()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sweep(now)
	for k, p := range t.periods {
		current = append(current, Throttle{k.user, k.key, now - p.from, min(now, p.to) - p.from})
	}
	return current
}
