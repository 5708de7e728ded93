package gateway

import (
	"testing"
	"time"
)

// ageAfter handles requests of one size, each for a second, and returns the age of the next one.
func ageAfter(b *Backlog, now *time.Time, requests, size int, unread func(left int) int) time.Duration {
	for left := requests; left > 0; left-- {
		b.Begin(*now)
		*now = now.Add(time.Second)
		b.End(*now, size, func() int { return unread(left) })
	}
	return b.Begin(*now)
}

func TestBacklogEstimatesTheAgeOfARequest(t *testing.T) {
	t.Parallel()
	const small, large = 16 << 10, 1 << 20
	for name, tt := range map[string]struct {
		deep   bool
		size   int
		unread func(left int) int
		want   time.Duration
	}{
		"one request at a time":         {false, large, func(int) int { return 0 }, 0},
		"two in flight":                 {false, small, func(int) int { return small }, time.Second},
		"five in flight":                {false, small, func(int) int { return 4 * small }, 4 * time.Second},
		"five behind a full window":     {false, large, func(int) int { return 128 << 10 }, 4 * time.Second},
		"one burst":                     {false, large, func(left int) int { return left * large }, 40 * time.Second},
		"a deep pipeline of small ones": {true, 1 << 10, func(int) int { return 128 << 10 }, 40 * time.Second},
		"a window that reopens late":    {true, 1 << 10, func(left int) int { return left % 2 << 17 }, 39 * time.Second},
	} {
		now := time.Now()
		if got := ageAfter(&Backlog{Deep: tt.deep}, &now, 40, tt.size, tt.unread); got != tt.want {
			t.Errorf("%s: %v, want %v", name, got, tt.want)
		}
	}
}

func TestRequestsAreNewOnceTheReaderHasCaughtUp(t *testing.T) {
	t.Parallel()
	b, now := &Backlog{Deep: true}, time.Now()
	age := ageAfter(b, &now, 3, 1<<10, func(int) int { return 128 << 10 })
	for range 3 {
		if age == 0 {
			t.Fatal("the backlog was forgotten too soon")
		}
		b.End(now, 1<<10, func() int { return 0 })
		now = now.Add(100 * time.Millisecond)
		age = b.Begin(now)
	}
	if age != 0 {
		t.Errorf("age %v", age)
	}
}
