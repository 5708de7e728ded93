package broker

import (
	"container/heap"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/whippetmq/whippet/internal/metadata"
	"github.com/whippetmq/whippet/internal/store"
	"github.com/whippetmq/whippet/wire"
)

const (
	// parkedMost is how many polls may wait on a node, beside the bound for each connection; more are answered at once. Each takes
	// about a KiB, whatever it asks for.
	parkedMost = 1 << 16
	// parkMost is the longest wait that a client can ask for.
	parkMost = time.Minute
	// parkTick has those that are due at about the same time leave together.
	parkTick = 5 * time.Millisecond
	// sessionTick is how often it is looked for polls whose session has ended elsewhere.
	sessionTick = time.Second
)

// parked is a poll that found nothing, and whose answer waits for messages. It has no goroutine and no timer: it is in the lists of
// its partitions, of its connection and of what is due. Whoever takes it out of them answers it, or parks it again.
type parked struct {
	poll

	until time.Duration // since the broker's start; 0 = something has changed that the client is to hear of
	ends  []store.End   // of the partitions that it waits for
	// quiet: the client did not ask for the wait. It is answered whatever has come.
	quiet bool

	at int // in parking.due
}

// Await is Poll, or PollOnPrimary, that waits for messages when there are none.
func (c *Conn) Await(q *wire.AwaitMessages, onPrimary bool, out *Polled, to Answer) (later bool, err error) {
	p := c.newPoll(&q.PollMessages, onPrimary, out, to)
	p.least = int(q.Least)
	if later, err = p.start(); later || err != nil || !out.Empty() {
		return later, err
	}
	return newParked(&p, min(time.Duration(q.Wait)*time.Millisecond, parkMost), []store.End{out.End}).park()
}

func newParked(p *poll, wait time.Duration, ends []store.End) *parked {
	w := &parked{poll: *p, ends: ends, until: (p.c.b.since() + wait + parkTick - 1).Truncate(parkTick)}
	// The names are in the request's memory.
	w.q.Stream, w.q.Topic, w.q.Consumer.ID = p.q.Stream.Clone(), p.q.Topic.Clone(), p.q.Consumer.ID.Clone()
	return w
}

// park makes an empty poll wait. Without later the result is final: it has messages, the time is up, or too many polls are parked.
func (w *parked) park() (later bool, err error) {
	for {
		switch parked, passed := w.c.b.parking.add(w); {
		case parked:
			return true, nil
		case passed:
		case w.least > 0:
			w.least = 0 // return what there is
		default:
			return false, nil
		}
		if later, err = w.resume(); later || err != nil || w.quiet || !w.out.Empty() {
			return later, err
		}
		w.ends[0] = w.out.End
	}
}

// retry executes a poll that has been woken, on a goroutine of its own.
func (w *parked) retry() {
	later, err := w.resume()
	if !later && err == nil && !w.quiet && w.out.Empty() {
		w.ends[0] = w.out.End
		later, err = w.park()
	}
	if !later {
		w.answer(err)
	}
}

// end answers when the time is over.
func (w *parked) end() {
	if w.until == 0 || w.least > 0 { // there may be less than was asked for
		w.retry()
		return
	}
	w.answer(nil)
}

// outdated reports whether what was polled is not there any more as it was, or the session is over.
func (w *parked) outdated(cat *metadata.Catalog) bool {
	bound := w.c.bound.Load()
	if bound == nil {
		return true
	}
	if bound.session != 0 {
		if _, reason := w.c.b.lookUp(bound); reason != 0 {
			return true
		}
	}
	return slices.ContainsFunc(w.ends, func(e store.End) bool { return e.Changed(cat) })
}

func (w *parked) answer(err error) { w.to.Done(Outcome{Err: err, Patient: true}) }

// Release answers the polls that wait for messages, from any goroutine: the client will not ask for anything more.
func (c *Conn) Release() {
	for _, w := range c.b.parking.take(func() parkedSet { return c.parked }) {
		w.answer(nil)
	}
}

// parking has all parked polls of a node.
type parking struct {
	wake    chan struct{}          // capacity 1
	arrived func(*store.Partition) // watches the partitions in waiting

	mu      sync.Mutex // guards the sets of connections, too
	due     dueHeap
	waiting map[*store.Partition]parkedSet
	armed   time.Duration // when due is looked at next
	closed  bool
	// What the polls were last compared with.
	catalog *metadata.Catalog
	epoch   uint64 // of the sessions
}

func newParking(b *Broker) *parking {
	k := &parking{wake: make(chan struct{}, 1), armed: math.MaxInt64, waiting: map[*store.Partition]parkedSet{}}
	k.arrived = func(part *store.Partition) {
		b.spawn(func() { b.each(k.take(func() parkedSet { return k.waiting[part] }), (*parked).retry) })
	}
	return k
}

// len is how many polls wait.
func (k *parking) len() int {
	k.mu.Lock()
	defer k.mu.Unlock()
	return len(k.due)
}

func (k *parking) nudge() {
	select {
	case k.wake <- struct{}{}:
	default:
	}
}

// parkedSet is made with its first poll.
type parkedSet map[*parked]struct{}

func (s *parkedSet) add(w *parked) {
	if *s == nil {
		*s = parkedSet{}
	}
	(*s)[w] = struct{}{}
}

// add parks a poll, unless there is no time left or no room. passed says that it has to ask again.
func (k *parking) add(w *parked) (parked, passed bool) {
	c := w.c
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.closed || c.ctx.Err() != nil || w.until <= c.b.since() || len(k.due) >= parkedMost || len(c.parked) >= c.b.cfg.Requests/2 {
		return false, false
	}
	heap.Push(&k.due, w)
	c.parked.add(w)
	for _, e := range w.ends {
		set := k.waiting[e.Part]
		set.add(w)
		k.waiting[e.Part] = set
		e.Part.Watch(&k.arrived)
	}
	// A commit between the poll and this has told nobody; a later one finds the watcher.
	cat := c.b.cfg.Metadata.Catalog()
	if slices.ContainsFunc(w.ends, func(e store.End) bool { return e.Passed(cat) }) {
		k.remove(w)
		return false, true
	}
	if w.until < k.armed {
		k.nudge()
	}
	return true, false
}

// remove takes a poll out of everything. The mutex is held.
func (k *parking) remove(w *parked) {
	heap.Remove(&k.due, w.at)
	delete(w.c.parked, w)
	for _, e := range w.ends {
		if delete(k.waiting[e.Part], w); len(k.waiting[e.Part]) == 0 {
			delete(k.waiting, e.Part)
			e.Part.Watch(nil)
		}
	}
}

// takeOne takes a poll, unless that has been done.
func (k *parking) takeOne(w *parked) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	_, there := w.c.parked[w]
	if there {
		k.remove(w)
	}
	return there
}

// take takes all polls of a connection or a partition. set is called with the mutex held.
func (k *parking) take(set func() parkedSet) (taken []*parked) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for w := range set() {
		k.remove(w)
		taken = append(taken, w)
	}
	return taken
}

// each has polls answered side by side, one by the caller: whose client does not read must not hold up the others.
func (b *Broker) each(polls []*parked, answer func(*parked)) {
	for i, w := range polls {
		if i == len(polls)-1 || !b.spawn(func() { answer(w) }) {
			answer(w)
		}
	}
}

// tendParked answers the polls whose time is over, and those whose topic or session is not what it was.
func (b *Broker) tendParked() {
	defer b.wg.Done()
	k := b.parking
	t := time.NewTimer(time.Hour)
	defer t.Stop()
	for {
		select {
		case <-b.ctx.Done():
			k.mu.Lock()
			k.closed = true
			left := slices.Clone(k.due)
			for _, w := range left {
				k.remove(w)
			}
			k.mu.Unlock()
			for _, w := range left {
				w.answer(nil)
			}
			return
		case <-k.wake:
		case <-t.C:
		}
		over, next := k.tend(b)
		t.Reset(next)
		if answer := func() { b.each(over, (*parked).end) }; len(over) > 0 && !b.spawn(answer) {
			answer()
		}
	}
}

// tend takes the polls that tendParked answers, and says when to look again.
func (k *parking) tend(b *Broker) (over []*parked, next time.Duration) {
	k.mu.Lock()
	defer k.mu.Unlock()
	now := b.since()
	for len(k.due) > 0 && k.due[0].until <= now {
		over = append(over, k.due[0])
		k.remove(k.due[0])
	}
	cat, epoch := b.cfg.Metadata.Catalog(), b.cfg.Metadata.SessionEpoch()
	if cat != k.catalog || epoch != k.epoch {
		k.catalog, k.epoch = cat, epoch
		for _, w := range slices.Clone(k.due) {
			if w.outdated(cat) {
				k.remove(w)
				w.until = 0
				over = append(over, w)
			}
		}
	}
	if k.armed = math.MaxInt64; len(k.due) == 0 {
		return over, time.Hour
	}
	k.armed = min(k.due[0].until, now+sessionTick)
	return over, k.armed - now
}

// dueHeap is a heap.Interface, the earliest first.
type dueHeap []*parked

func (h dueHeap) Len() int           { return len(h) }
func (h dueHeap) Less(i, j int) bool { return h[i].until < h[j].until }

func (h dueHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].at, h[j].at = i, j
}

// Push implements heap.Interface.
func (h *dueHeap) Push(x any) {
	w := x.(*parked)
	w.at = len(*h)
	*h = append(*h, w)
}

// Pop implements heap.Interface.
func (h *dueHeap) Pop() any {
	last := len(*h) - 1
	w := (*h)[last]
	(*h)[last] = nil
	*h = (*h)[:last]
	return w
}
