package quota

import (
	"slices"
	"sync"
	"time"
)

const (
	// maxVacant bounds the vacant positions of a bucket. Beyond it, the oldest is forgotten.
	maxVacant = 1 << 10
	// vacantGrace is how long a vacant position outlasts its time. It covers a client's backoff.
	vacantGrace = 10 * time.Second
)

// queues reports whether waiting requests add to a key's debt. Such a debt can stay above a client's timeout for good.
func queues(k Key) bool { return k == ProducerByteRate || k == RequestPercentage }

// retries lets a request's waiting time accumulate over its attempts. Without it, a client whose timeout is shorter than the queue would
// starve. A position is not charged while it is vacant or reserved, because its client may never return.
type retries struct {
	mu       sync.Mutex
	vacant   []vacancy     // in the order in which their requests stopped waiting
	reserved time.Duration // the earliest time of the next reservation
}

type vacancy struct {
	position

	user, clientID string
}

func (r *retries) vacate(c *Client, p position) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.vacant) == maxVacant {
		r.vacant = slices.Delete(r.vacant, 0, 1)
	}
	r.vacant = append(r.vacant, vacancy{p, c.user, c.clientID})
}

// resume removes and returns the position that a request has probably vacated, if any. No protocol identifies a retry, and it may use a
// new connection, so this is the first one of its user and client id with the nearest size, within a factor of two.
func (r *retries) resume(c *Client, now time.Duration, size int) (p position) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.vacant = slices.DeleteFunc(r.vacant, func(v vacancy) bool { return now > v.at+vacantGrace })
	best, nearest := -1, 0
	for i, v := range r.vacant {
		distance := max(v.size-size, size-v.size)
		if v.user == c.user && v.clientID == c.clientID && distance <= min(v.size, size) && (best < 0 || distance < nearest) {
			best, nearest = i, distance
		}
	}
	if best >= 0 {
		p = r.vacant[best].position
		r.vacant = slices.Delete(r.vacant, best, best+1)
	}
	return p
}

// reserve returns a time for a request that cannot wait for the whole debt. Later requests do not wait for a reservation, so reservations
// are spaced to half of the rate: they pass in no burst, and the debt that they add stays bounded.
func (r *retries) reserve(now, debt, cost time.Duration) (at time.Duration, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if at = max(now+debt, r.reserved); at > now+2*debt {
		return 0, false
	}
	r.reserved = at + 2*cost
	return at, true
}

// resetSpacing is for a raised rate, at which the earlier reservations cost less.
func (r *retries) resetSpacing() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.reserved = 0
}
