// An overlay adds this file to Go's runtime. The edits in ../replay.go call it.

package runtime

import (
	"internal/runtime/maps"
	"unsafe"
)

// replay needs no lock: it is active only with one P, and without preemption.
var replay struct {
	active bool
	state  uint64 // of the one random stream that decides everything in a bubble

	ordinals *[replaySlots]struct{ address, ordinal uintptr } // an open-addressing table outside the heap
	pointers uintptr                                          // in that table
	channels uintptr                                          // that have an ordinal
}

const replaySlots = 1 << 22

func replayInit() {
	schedule := gogetenv("WHIPPET_SCHEDULE")
	if schedule == "" {
		return
	}
	if gogetenv("GOMAXPROCS") != "1" {
		throw("WHIPPET_SCHEDULE needs GOMAXPROCS=1")
	}
	for i := range len(schedule) {
		replay.state = replay.state*131 + uint64(schedule[i])
	}
	*(*uintptr)(unsafe.Pointer(&replay.ordinals)) = uintptr(sysAllocOS(unsafe.Sizeof(*replay.ordinals), "replay"))
	maps.ReplayKey = replayKey
	replay.active = true
}

//go:nosplit
func replaying(gp *g) bool { return replay.active && gp.bubble != nil }

// replayRand is the SplitMix64 generator.
//
//go:nosplit
func replayRand() uint64 {
	replay.state += 0x9e3779b97f4a7c15
	z := replay.state
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return z ^ z>>31
}

// replayEnqueue keeps the goroutines of a bubble in the global run queue, whose order nothing else changes.
func replayEnqueue(gp *g) {
	lock(&sched.lock)
	globrunqput(gp)
	unlock(&sched.lock)
}

// replayDequeue takes a random goroutine from the global run queue, which must not be empty. Goroutines outside the bubble become runnable
// in real time, so they go first and draw no number.
func replayDequeue() *g {
	lock(&sched.lock)
	next := sched.runq.head.ptr()
	for next != nil && next.bubble != nil {
		next = next.schedlink.ptr()
	}
	if next == nil {
		next = sched.runq.head.ptr()
		for range replayRand() % uint64(sched.runq.size) {
			next = next.schedlink.ptr()
		}
	}
	for range sched.runq.size {
		if gp := sched.runq.pop(); gp != next {
			sched.runq.pushBack(gp)
		}
	}
	unlock(&sched.lock)
	return next
}

// replayKey returns what to hash for a map key of one word. Heap addresses differ between runs, so they are numbered in the order of their
// first use.
func replayKey(word uintptr) uintptr {
	if spanOfHeap(word) == nil {
		return word
	}
	for i := word * 0x9e3779b97f4a7c15 >> 32; ; i++ {
		slot := &replay.ordinals[i%replaySlots]
		if slot.address == 0 {
			if replay.pointers++; replay.pointers == replaySlots {
				throw("replay: too many pointers were used as map keys")
			}
			slot.address, slot.ordinal = word, replay.pointers
		}
		if slot.address == word {
			return slot.ordinal
		}
	}
}

// replayChannelKey replaces a channel's address in the lock order of a select, which is also the order in which its timers are queued.
func replayChannelKey(c *hchan) uintptr {
	if c.replayOrdinal == 0 {
		replay.channels++
		c.replayOrdinal = replay.channels
	}
	return c.replayOrdinal
}
