// Package window shares out what the leaders on one node may read from their logs for the followers on another.
//
// Bytes count from their grant until the follower acknowledges them. One limit therefore covers the leader's queue, the link, the
// follower's inbox and its pending writes, whatever the number of groups and shards. The package has no clock and does no I/O.
package window

import (
	"slices"
	"sort"
	"sync"
	"time"
)

// SmallRead is the size up to which a read may overdraw the window, to twice its size, instead of waiting for the large ones.
const SmallRead = 128 << 10

// Window limits the flows to one node. It and its flows are safe for concurrent use. The zero value grants nothing until Resize.
type Window struct {
	mu      sync.Mutex
	size    int64
	used    int64         // the sum of Flow.held
	total   int64         // all bytes ever granted: the virtual time of fair queueing
	now     time.Duration // as of the last Expire
	waiting []*Flow       // by turn; may include flows that have been closed since
	holders []*Flow       // includes all flows that hold bytes
}

// Flow is one follower's use of a window. The window's mutex guards its fields.
type Flow struct {
	w    *Window
	wake func() // nil once it is closed

	wanted  int64 // 0 = it does not wait
	turn    int64 // Window.total at which its wait should end
	granted int64 // and not read yet
	reads   []read
	held    int64 // granted, and the bytes of reads
	renewed time.Duration
	listed  bool // in holders
	stalled bool // its reads have expired; it gets no more until the follower responds to them
}

// read is a run of unacknowledged entries.
type read struct {
	last  uint64
	bytes int64
}

// Open adds a flow. wake is called when a wait ends, on any goroutine; it must neither block nor use the window.
func (w *Window) Open(wake func()) *Flow { return &Flow{w: w, wake: wake} }

// Resize sets the limit in bytes, which must be at least the largest request.
func (w *Window) Resize(size int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.size = size
	w.grantWaiting()
}

// Expire advances the time, and takes back what flows have held for a timeout without progress. A follower with a full disk, or a hung
// shard at either end, would otherwise stop all other groups.
func (w *Window) Expire(now, timeout time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if now <= w.now {
		return
	}
	w.now = now
	w.holders = slices.DeleteFunc(w.holders, func(f *Flow) bool {
		if f.held > 0 && now-f.renewed >= timeout {
			f.stalled = len(f.reads) > 0
			f.releaseAll()
		}
		f.listed = f.held > 0
		return !f.listed
	})
	w.grantWaiting()
}

func (w *Window) grantWaiting() {
	for len(w.waiting) > 0 && w.used < w.size {
		f := w.waiting[0]
		w.waiting[0], w.waiting = nil, w.waiting[1:]
		if f.wake != nil && !f.stalled {
			f.grant(f.wanted)
			f.wake()
		}
		f.wanted = 0
	}
}

func (f *Flow) grant(bytes int64) {
	if f.held == 0 {
		f.renewed = f.w.now
	}
	f.granted = bytes
	f.w.total += bytes
	f.hold(bytes)
}

func (f *Flow) hold(bytes int64) {
	f.held += bytes
	f.w.used += bytes
	if !f.listed && f.held > 0 {
		f.listed, f.w.holders = true, append(f.w.holders, f)
	}
}

func (f *Flow) releaseAll() {
	f.hold(-f.held)
	f.granted = 0
	for i := range f.reads {
		f.reads[i].bytes = 0
	}
}

// Request returns how many bytes the flow may read now, after which it must call Read. With 0 it asks again when it is woken, or when
// its follower responds. A wait is proportional to the size, so all flows get the same rate.
func (f *Flow) Request(bytes int64) int64 {
	w := f.w
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case f.granted > 0 && w.used > 3*w.size:
		return 0 // entries have turned out much larger than their grants
	case f.granted > 0 || f.wanted > 0 || f.stalled:
	case w.used < w.size || bytes <= SmallRead && w.used < 2*w.size:
		f.grant(bytes)
	default:
		f.wanted, f.turn = bytes, w.total+bytes*int64(len(w.waiting)+1)
		at := sort.Search(len(w.waiting), func(i int) bool { return w.waiting[i].turn > f.turn })
		w.waiting = slices.Insert(w.waiting, at, f)
	}
	return f.granted
}

// Read replaces the grant with the entries that were read, up to the index last. That may be none, or one that exceeds the grant.
func (f *Flow) Read(last uint64, bytes int64) {
	f.w.mu.Lock()
	defer f.w.mu.Unlock()
	f.hold(bytes - f.granted)
	if f.granted = 0; bytes > 0 {
		f.reads = append(f.reads, read{last, bytes})
	}
	f.w.grantWaiting()
}

// Advance releases the reads up to match, which the follower has, and those from next on, which the leader will repeat.
func (f *Flow) Advance(match, next uint64) {
	f.w.mu.Lock()
	defer f.w.mu.Unlock()
	f.reads = slices.DeleteFunc(f.reads, func(r read) bool {
		done := r.last <= match || r.last >= next
		if done {
			f.hold(-r.bytes)
			f.renewed, f.stalled = f.w.now, false
		}
		return done
	})
	f.w.grantWaiting()
}

// Renew restarts the flow's timeout.
func (f *Flow) Renew() {
	f.w.mu.Lock()
	defer f.w.mu.Unlock()
	f.renewed = f.w.now
}

// Waiting reports whether the flow waits for its turn, and has no unacknowledged reads.
func (f *Flow) Waiting() bool {
	f.w.mu.Lock()
	defer f.w.mu.Unlock()
	return f.wanted > 0 && len(f.reads) == 0
}

// Close releases what the flow holds. It must not be used afterwards.
func (f *Flow) Close() {
	f.w.mu.Lock()
	defer f.w.mu.Unlock()
	f.releaseAll()
	f.wake = nil
	f.w.grantWaiting()
}
