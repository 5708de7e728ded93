package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/whippetmq/whippet/wire"
)

// chunk is what one poll brought, or an error, or nothing.
type chunk struct {
	pos     *position
	life    int // of pos, when it was polled
	run     *run
	session uint64 // its generation, when the poll began
	polled  *Polled
	err     error
}

func (ch *chunk) release() {
	if ch.polled != nil {
		ch.polled.Release()
	}
}

// patience is how long a poll may take before the next partition is polled concurrently, so that a slow or leaderless partition does not
// block the others.
const patience = 20 * time.Millisecond

// patienceStep is how often the fetcher checks meanwhile whether the partition lacks a primary, which ends its patience.
const patienceStep = 2 * time.Millisecond

// fetcher polls for an iteration, one poll ahead: while the loop handles one
// chunk, the next poll is under way or waits to be taken. It owns the cursors of
// what was fetched; Consumer.positions says what was handed out.
type fetcher struct {
	k      *Consumer
	chunks chan chunk
	ack    chan struct{} // without prefetch: the chunk was handled

	cursors map[uint32]*cursor
	listed  []uint32 // the partitions to poll, as of the last time that the topic was read for them
	turn    int
	polls   sync.WaitGroup
	ended   chan ended
}

// ended is a poll that is over; the cursor was the poll's until then.
type ended struct {
	c *cursor
	chunk
}

// cursor is where the next poll of a partition starts.
type cursor struct {
	pos           *position
	life          int
	run           *run
	next          uint64
	known         bool
	skipCommitted bool // the committed offset is ignored, or has been read
	reread        bool // the group's stored offset: it was read before the primary let this member in
	beyond        bool // the partition ends before next, and the topic was reloaded to check that
	due           time.Time
	busy          bool // a poll is under way
	waits         bool // the last one left nothing: the next waits for messages
	early         int  // waits in a row that ended before their time, with nothing

	last lastRead // of the messages fetched

	failures int  // in a row
	missing  bool // it was not found; the topic is reloaded before that is reported
}

func newFetcher(k *Consumer) *fetcher {
	f := &fetcher{k: k, chunks: make(chan chunk), ended: make(chan ended), cursors: make(map[uint32]*cursor)}
	if k.cfg.noPrefetch || k.cfg.commit.kind == commitOnPoll {
		f.ack = make(chan struct{}, 1)
	}
	return f
}

// handled is called by the iteration after every chunk, unless the iteration ends there: another poll with auto-commit would commit
// messages that are never delivered.
func (f *fetcher) handled() {
	if f.ack != nil {
		f.ack <- struct{}{}
	}
}

// discard releases a chunk that the iteration did not take.
func (f *fetcher) discard() {
	for ch := range f.chunks {
		ch.release()
	}
}

func (f *fetcher) run(ctx context.Context) {
	defer close(f.chunks)
	defer f.polls.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	failures := 0
	for ctx.Err() == nil {
		info, list, err := f.assigned(ctx)
		if err != nil {
			if !f.fail(ctx, err) || sleep(ctx, backoff(failures, f.k.cfg.pollInterval, maxErrorPause)) != nil {
				return
			}
			failures++
			continue
		}
		failures = 0
		c, wait := f.next(info, list, time.Now())
		if c != nil {
			if c.busy, wait = true, patience; c.waits {
				wait = 0
			}
			f.polls.Go(func() {
				e := ended{c, f.poll(ctx, c)}
				select {
				case f.ended <- e:
				case <-ctx.Done():
					e.release()
				}
			})
		}
		if !f.await(ctx, wait, info, c) {
			return
		}
	}
}

// await hands out what the next poll brings that ends in time; false ends the fetcher. begun is the poll that was just started, or nil.
func (f *fetcher) await(ctx context.Context, wait time.Duration, info *topicInfo, begun *cursor) bool {
	step := wait
	if begun != nil && f.k.c.router.on.Load() {
		step = min(wait, patienceStep)
	}
	t := time.NewTimer(step)
	defer t.Stop()
	for {
		select {
		case e := <-f.ended:
			e.c.busy = false
			switch {
			case e.err != nil:
				return f.fail(ctx, e.err)
			case e.polled != nil:
				return f.give(ctx, e.chunk)
			}
			return true
		case <-t.C:
			if wait -= step; wait <= 0 || f.lacksPrimary(info, begun.pos.partition) {
				return true
			}
			t.Reset(step)
		case <-ctx.Done():
			return false
		}
	}
}

// lacksPrimary reports whether the last attempt to find or reach a partition's primary failed.
func (f *fetcher) lacksPrimary(info *topicInfo, partition uint32) bool {
	return f.k.c.router.routes.get(routeKey{info.stream, info.topic, info.created, partition}, f.k.stream, f.k.topic).troubled()
}

// give hands a chunk to the iteration and, without prefetch, waits until it was
// handled.
func (f *fetcher) give(ctx context.Context, ch chunk) bool {
	select {
	case f.chunks <- ch:
	case <-ctx.Done():
		ch.release()
		return false
	}
	if f.ack == nil {
		return true
	}
	select {
	case <-f.ack:
		return true
	case <-ctx.Done():
		return false
	}
}

// maxErrorPause is the maximum backoff after a transient error.
const maxErrorPause = 5 * time.Second

// fail yields an error, and returns false if the error ends the iteration.
func (f *fetcher) fail(ctx context.Context, err error) bool {
	if over(ctx) || !f.give(ctx, chunk{err: err}) || lasting(err) {
		return false
	}
	_, _, gaveUp := f.k.c.session.current()            // only now: the loop may have called Connect
	return gaveUp == nil || f.k.c.o.Reconnect.Disabled // such a program reconnects by itself
}

// lasting reports whether an error is fatal, so that another poll will not help.
func lasting(err error) bool {
	if (errors.Is(err, errTimeout) || errors.Is(err, ErrAutoCommitLost)) && !errors.Is(err, ErrClosed) && !rejectsLogin(err) {
		return false // its other causes, such as an ended session, are those of attempts that could be repeated
	}
	for _, e := range [...]error{ErrClosed, ErrNotFound, ErrUnauthorized, wire.ErrFeatureUnavailable, wire.ErrInvalidCommand,
		wire.ErrCannotDecryptData} {
		if errors.Is(err, e) {
			return true
		}
	}
	return false
}

// assigned returns the topic and the partitions to poll.
//
// The topic is read again whenever the list changes, so that a new position does not adopt the incarnation of a deleted partition.
func (f *fetcher) assigned(ctx context.Context) (*topicInfo, []uint32, error) {
	k, began := f.k, time.Now()
	info, list, err := f.listPartitions(ctx)
	if err != nil || slices.Equal(list, f.listed) {
		return info, list, err
	}
	if k.group != nil {
		began = time.Now() // the previous owner may have committed while this member waited for the assignment
	}
	if info, err = k.c.topics.since(ctx, k.stream, k.topic, began); err != nil {
		return nil, nil, fmt.Errorf("topic %v of stream %v: %w", k.topic, k.stream, err)
	}
	k.startOver(info)
	k.firstInfo.CompareAndSwap(nil, info)
	f.listed = list
	return info, list, nil
}

// listPartitions is assigned for the cached topic.
func (f *fetcher) listPartitions(ctx context.Context) (info *topicInfo, list []uint32, err error) {
	k := f.k
	info, err = k.c.topics.get(ctx, k.stream, k.topic)
	if err != nil {
		return nil, nil, fmt.Errorf("topic %v of stream %v: %w", k.topic, k.stream, err)
	}
	k.startOver(info)
	if k.group != nil {
		list, err := k.group.assignment(ctx)
		return info, list, err
	}
	if k.cfg.partitions != nil {
		return info, k.cfg.partitions, nil
	}
	if !info.readable {
		return nil, nil, fmt.Errorf("topic %v of stream %v: number of partitions: %w", k.topic, k.stream, wire.ErrUnauthorized)
	}
	list = make([]uint32, info.partitions)
	for i := range list {
		list[i] = uint32(i)
	}
	return info, list, nil
}

// next gives the partition whose turn it is, or how long to wait for one.
func (f *fetcher) next(info *topicInfo, list []uint32, now time.Time) (*cursor, time.Duration) {
	wait := f.k.cfg.pollInterval
	for i := range list {
		at := (f.turn + i) % len(list)
		c := f.cursor(info, list[at])
		if c == nil || c.busy {
			continue
		}
		if d := c.due.Sub(now); d > 0 {
			wait = min(wait, d)
			continue
		}
		f.turn = at + 1
		return c, 0
	}
	return nil, wait
}

// cursor finds or makes the cursor of a partition. One that belongs to an earlier
// position, or life of it, is replaced. Nil: the partition rests.
func (f *fetcher) cursor(info *topicInfo, id uint32) *cursor {
	f.k.mu.Lock()
	defer f.k.mu.Unlock()
	c, ok := f.cursors[id]
	if ok && c.busy && f.k.cfg.commit.kind == commitOnPoll {
		return c // its poll may have committed messages, which would be skipped if those of a later poll were delivered first
	}
	if !ok || !c.pos.live || c.life != c.pos.life {
		p := f.k.position(id)
		if p.rests || f.k.givesUp(id) {
			return nil
		}
		c = &cursor{
			pos: p, life: p.life, run: p.run, next: p.next, known: p.known && !p.unsure,
			skipCommitted: p.skipCommitted, due: p.due, last: p.last,
		}
		f.cursors[id] = c
	}
	if !c.busy && !c.known {
		// It starts at what is stored, which belongs to the incarnation too.
		c.pos.adopt(info)
	}
	return c
}

// adopt sets which incarnation of the partition a position belongs to, unless that
// is set; Consumer.mu is held.
func (p *position) adopt(info *topicInfo) {
	if born := info.incarnation(p.partition); p.born == (incarnation{}) && born != noPartition {
		p.born = born
	}
}

// still reports whether the partition that was polled is the one of the cursor,
// now that the topic was looked at.
func (f *fetcher) still(c *cursor, info *topicInfo) bool {
	f.k.startOver(info)
	f.k.mu.Lock()
	defer f.k.mu.Unlock()
	c.pos.adopt(info)
	f.k.reconcile(c.pos, info.incarnation(c.pos.partition)) // it may have been created while info was another
	return c.pos.live
}

// strategy says where to poll. It asks for the stored offset itself, so that
// every poll but a first one by time or from the end names its offset, and
// neither a commit nor a reconnection in between moves it.
func (f *fetcher) strategy(ctx context.Context, c *cursor) (wire.PollingStrategy, error) {
	if !c.known && !c.skipCommitted && f.k.named {
		committed, err := f.k.readCommitted(ctx, c.pos.partition)
		if err != nil {
			return wire.PollingStrategy{}, err
		}
		if committed.exists {
			c.next, c.known = max(c.next, committed.offset+1), true
		}
		f.k.rebaseRun(c, committed)
		f.k.resume(c)
		c.skipCommitted, c.reread = true, f.k.group != nil && f.k.cfg.commit.kind != commitOnPoll // that one stores itself, and never back
	}
	if !c.known && f.k.cfg.fromEnd {
		if err := f.k.startAtEnd(ctx, c); err != nil {
			return wire.PollingStrategy{}, err
		}
	}
	if start := f.k.cfg.start; !c.known && start.Kind != wire.StrategyFirst {
		return start, nil
	}
	c.known = true
	return wire.FromOffset(c.next), nil
}

// poll does one poll.
func (f *fetcher) poll(ctx context.Context, c *cursor) chunk {
	k := f.k
	strategy, err := f.strategy(ctx, c)
	if k.group != nil && isNotOwner(err) {
		return f.notOwned(c)
	} else if err != nil {
		return f.failed(c, err)
	}
	req := wire.PollMessages{
		Consumer: k.as, Stream: k.stream, Topic: k.topic, Partition: wire.SomePartition(c.pos.partition), Strategy: strategy,
		Count: k.cfg.pollMessages, AutoCommit: k.cfg.commit.kind == commitOnPoll,
	}
	waited := c.waits
	if waited && f.ack != nil {
		// Nothing is polled ahead. This only tells that there is something to poll.
		req.Count, req.AutoCommit = 1, false
	}
	p := new(Polled)
	asked, session := time.Now(), k.c.session.generation()
	position, err := k.c.poll(ctx, &req, pollMode{waits: waited, views: k.cfg.views, aligned: true}, p)
	if k.group != nil && (err == nil && p.PartitionID == wire.PollResync || errors.Is(err, wire.ErrConsumerGroupPartitionNotOwned)) {
		p.Release()
		return f.notOwned(c)
	}
	if err != nil {
		return f.failed(c, err)
	}
	beyond := c.known && c.next > p.CurrentOffset+1
	if beyond && !c.beyond { // of a server that tells no position it may be all there is to see
		k.c.topics.invalidate(k.stream, k.topic)
	}
	c.beyond = c.beyond || beyond
	info, err := k.c.topics.at(ctx, k.stream, k.topic, position, asked)
	if err == nil && k.group != nil && p.Count > 0 {
		err = k.group.reach(ctx, position)
	}
	if err != nil {
		p.Release()
		return f.failed(c, err)
	}
	c.failures, c.missing = 0, false
	if !f.still(c, info) {
		if req.AutoCommit && p.Count > 0 {
			// The poll stored a position of the old partition in the new one.
			k.mu.Lock()
			k.position(c.pos.partition).skipCommitted = true
			k.mu.Unlock()
		}
		p.Release()
		return chunk{}
	}
	if c.last.timestamp != 0 && (c.beyond || c.last.session != k.c.session.generation()) {
		session = k.c.session.generation()
		if rewritten, err := f.detectRewrite(ctx, c); err != nil {
			p.Release()
			return f.failed(c, err)
		} else if rewritten {
			p.Release()
			return chunk{}
		}
	}
	c.beyond, c.last.session = beyond, session
	if p.Count == 0 {
		p.Release()
		if strategy.Kind == wire.StrategyLast {
			c.next, c.known = 0, true // it was empty: whatever comes is new
		}
		early := waited && time.Since(asked) < min(k.cfg.pollInterval, k.c.awaitWait())
		if c.waits = k.c.awaits(); !c.waits {
			c.due = time.Now().Add(k.cfg.pollInterval)
		} else if !early {
			c.early = 0
		} else if c.early++; c.early > 1 {
			// One early reply is caused by a change to the topic or its groups. Further ones may mean that the server has reached its limit
			// of long polls.
			c.due = time.Now().Add(backoff(c.early-2, k.cfg.pollInterval/16, k.cfg.pollInterval))
		}
		return chunk{}
	}
	c.early = 0
	if waited && f.ack != nil {
		p.Release()
		c.waits = false
		return chunk{}
	}
	if overtaken, err := f.overtaken(ctx, c); err != nil {
		p.Release()
		return f.failed(c, err)
	} else if overtaken {
		p.Release()
		k.doubt(c)
		return chunk{}
	}
	for b := range p.Batches() {
		c.next, c.known, c.last = max(c.next, b.LastOffset()+1), true, lastRead{b.LastOffset(), b.BaseTimestamp(), session}
	}
	c.waits = c.next > p.CurrentOffset && k.c.awaits()
	return chunk{pos: c.pos, life: c.life, run: c.run, session: session, polled: p}
}

// notOwned pauses a partition that is moving to another member, or that its previous owner has not released yet.
func (f *fetcher) notOwned(c *cursor) chunk {
	k := f.k
	k.group.look()
	k.doubt(c)
	c.due = time.Now().Add(backoff(c.failures, k.cfg.pollInterval/16, k.cfg.pollInterval))
	c.failures++
	return chunk{}
}

// overtaken reports whether a group's committed offset has advanced between being read and the first poll that returned messages. The
// previous owner's last commit may have been in flight: the primary makes a poll wait for it, but not an offset read. This member would
// then redeliver processed messages, and overwrite the newer offset.
func (f *fetcher) overtaken(ctx context.Context, c *cursor) (bool, error) {
	if !c.reread {
		return false, nil
	}
	r, err := f.k.c.storedOffset(ctx, f.k.as, f.k.stream, f.k.topic, c.pos.partition)
	if err != nil && !errors.Is(err, ErrNotFound) {
		return false, err
	}
	c.reread = false
	return err == nil && (!c.known || r.StoredOffset >= c.next), nil
}

// failed pauses a partition after an error, while the others continue. After "not found" it first checks whether the partition was deleted
// or its topic recreated.
func (f *fetcher) failed(c *cursor, err error) chunk {
	k := f.k
	if errors.Is(err, ErrNotFound) && !c.missing {
		k.c.topics.invalidate(k.stream, k.topic)
		c.missing = true
		return chunk{}
	}
	c.due = time.Now().Add(backoff(c.failures, k.cfg.pollInterval, maxErrorPause))
	c.failures++
	if k.group != nil && errors.Is(err, wire.ErrPartitionNotFound) { // it was deleted, and the next assignment will lack it
		k.group.look()
		return chunk{}
	}
	return chunk{err: fmt.Errorf("partition %d of topic %v of stream %v: %w", c.pos.partition, k.topic, k.stream, err)}
}
