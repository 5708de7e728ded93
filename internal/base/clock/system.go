package clock

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// slewShare is the largest part of the elapsed time by which a gradual correction moves a time: 1/100.
	slewShare = 100
	// checkEvery bounds how often the wall clock is compared, which keeps Now cheap.
	checkEvery = 100 * time.Millisecond
	// maxSteps bounds the remembered steps.
	maxSteps = 16
)

// An Offset is what is added to monotonic time to give the reading of a wall clock, in nanoseconds since 1970.
type Offset int64

// OffsetOf returns the offset of a clock that read wall, in µs, at a monotonic time.
func OffsetOf(wall uint64, mono time.Duration) Offset { return Offset(int64(wall)*1000 - int64(mono)) }

func (o Offset) at(mono time.Duration) uint64 { return uint64(max(0, int64(o)+int64(mono))) / 1000 }

func (o Offset) minus(other Offset) time.Duration { return time.Duration(o - other) }

// towards returns o after a gradual correction that has lasted for elapsed.
func (o Offset) towards(target Offset, elapsed time.Duration) Offset {
	limit := Offset(elapsed / slewShare)
	return o + min(max(target-o, -limit), limit)
}

// period is node time between two steps, during which it never goes back.
type period struct {
	offset atomic.Int64  // an Offset
	last   atomic.Uint64 // the newest node time that was handed out
}

func newPeriod(o Offset) *period {
	p := &period{}
	p.offset.Store(int64(o))
	return p
}

// forwardStep records that timestamps were issued with a lower offset until a monotonic time.
type forwardStep struct {
	from Offset
	at   time.Duration
}

// Node is the clock of a production node.
type Node struct {
	source  func() (wall time.Time, mono time.Duration)
	stepped func(by time.Duration)

	period atomic.Pointer[period] // replaced under mu
	next   atomic.Int64           // the monotonic time of the next comparison with the wall clock

	mu      sync.Mutex
	checked time.Duration // monotonic time of the last comparison
	wall    Offset        // of the wall clock at that time
	slewed  Offset        // follows node time only gradually
	steps   []forwardStep // oldest first
	peers   []Offset      // ascending
	pending bool          // see AwaitPeers
}

// System returns the clock of this machine. stepped, which may be nil, is told of each change of the wall clock by StepLimit or more.
func System(stepped func(by time.Duration)) *Node { return Skewed(nil, stepped) }

// Skewed is System on a machine whose wall clock is ahead by what skew returns, for simulations. skew may be nil.
func Skewed(skew func() time.Duration, stepped func(by time.Duration)) *Node {
	start, suspends := time.Now(), newSuspendMeter(suspendedSinceBoot)
	return newSystem(func() (time.Time, time.Duration) {
		now := time.Now()
		mono := suspends.elapsed(time.Duration(now.UnixNano()-start.UnixNano()), now.Sub(start))
		if skew != nil {
			now = now.Add(skew())
		}
		return wall(now), mono
	}, stepped)
}

func newSystem(source func() (time.Time, time.Duration), stepped func(time.Duration)) *Node {
	wall, mono := source()
	offset := Offset(wall.UnixNano() - int64(mono))
	n := &Node{source: source, stepped: stepped, checked: mono, wall: offset, slewed: offset}
	n.period.Store(newPeriod(offset))
	n.next.Store(int64(mono + checkEvery))
	return n
}

// Mono implements Clock.
func (n *Node) Mono() time.Duration {
	_, mono := n.source()
	return mono
}

// Now implements Clock. An outvoted node takes its time from its peers if most of them agree.
func (n *Node) Now() uint64 {
	mono := n.refresh()
	p := n.period.Load()
	now := Offset(p.offset.Load()).at(mono)
	for {
		last := p.last.Load()
		if now <= last {
			return last
		}
		if p.last.CompareAndSwap(last, now) {
			return now
		}
	}
}

// Cutoff implements Clock. It counts from the earlier of node time and a time that never steps. Timestamps from a period in which the
// clock was behind look older than they are, so after a step forward it also uses the offset of that period until age has passed.
func (n *Node) Cutoff(age uint64) uint64 {
	mono := n.refresh()
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.pending || n.outvoted() {
		return 0
	}
	offset := min(n.slewed, Offset(n.period.Load().offset.Load()))
	for _, s := range n.steps {
		if uint64(max(0, mono-s.at)/time.Microsecond) < age {
			offset = min(offset, s.from)
		}
	}
	now := offset.at(mono)
	return now - min(now, age)
}

// Status implements Clock.
func (n *Node) Status() Status {
	mono := n.refresh()
	n.mu.Lock()
	defer n.mu.Unlock()
	s := Status{Wall: n.wall.at(mono), Outvoted: n.outvoted(), ExpiryDelay: max(0, Offset(n.period.Load().offset.Load()).minus(n.slewed))}
	s.Trusted = !n.pending && !s.Outvoted
	if len(n.peers) > 0 {
		s.Skew = n.wall.minus(n.peers[len(n.peers)/2])
	}
	return s
}

// AwaitPeers makes the clock untrusted until SetPeers is called.
func (n *Node) AwaitPeers() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.pending = true
}

// SetPeers replaces what is known of the peers' wall clocks. Offsets stay valid when this machine's wall clock steps, so such a step is
// outvoted before it reaches a timestamp.
func (n *Node) SetPeers(peers []Offset) {
	n.mu.Lock()
	n.peers, n.pending = slices.Sorted(slices.Values(peers)), false
	n.mu.Unlock()
	n.follow()
}

// agreeing counts the peers whose clocks are within Tolerance of an offset. It requires n.mu.
func (n *Node) agreeing(with Offset) (count int) {
	for _, peer := range n.peers {
		if peer.minus(with).Abs() <= Tolerance {
			count++
		}
	}
	return count
}

// outvoted requires n.mu.
func (n *Node) outvoted() bool { return 2*n.agreeing(n.wall) < len(n.peers) }

// target returns the offset that node time follows. Between two nodes there is no telling which is right. It requires n.mu.
func (n *Node) target() Offset {
	if n.outvoted() {
		median := n.peers[len(n.peers)/2]
		if agreeing := n.agreeing(median); agreeing >= 2 && 2*agreeing > len(n.peers) {
			return median
		}
	}
	return n.wall
}

// refresh compares the wall clock if that is due, and returns the monotonic time.
func (n *Node) refresh() time.Duration {
	mono := n.Mono()
	if int64(mono) >= n.next.Load() {
		n.follow()
	}
	return mono
}

// follow reads the wall clock, and slews or steps node time.
func (n *Node) follow() {
	n.mu.Lock()
	wall, mono := n.source()
	before, elapsed := n.wall, mono-n.checked
	n.wall, n.checked = Offset(wall.UnixNano()-int64(mono)), mono
	target, p := n.target(), n.period.Load()
	n.slewed = n.slewed.towards(target, elapsed)
	if current := Offset(p.offset.Load()); target.minus(current).Abs() < StepLimit {
		p.offset.Store(int64(current.towards(target, elapsed)))
	} else {
		if n.period.Store(newPeriod(target)); target > current {
			n.remember(forwardStep{current, mono})
		}
	}
	n.next.Store(int64(mono + checkEvery))
	by := n.wall.minus(before)
	n.mu.Unlock()
	if by.Abs() >= StepLimit && n.stepped != nil {
		n.stepped(by)
	}
}

// remember merges the two oldest steps if there are too many, which can only delay expiry. It requires n.mu.
func (n *Node) remember(s forwardStep) {
	if n.steps = append(n.steps, s); len(n.steps) > maxSteps {
		n.steps[1].from = min(n.steps[0].from, n.steps[1].from)
		n.steps = slices.Delete(n.steps, 0, 1)
	}
}
