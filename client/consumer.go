package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"sync"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/wire"
)

const (
	// commitTimeout bounds the commit at the end of an iteration.
	commitTimeout = 5 * time.Second
	// commitPatience is how long the loop waits for a commit, unless commits are periodic. After that the partition is paused until the
	// commit ends, and the other partitions continue.
	commitPatience = 500 * time.Millisecond
)

// Consumer reads a topic, either standalone or as a member of a consumer group. Only one iteration may run at a time, but Commit may be
// called at any time.
type Consumer struct {
	c             *Client
	stream, topic wire.Identifier
	cfg           consumerConfig
	named         bool // it has committed offsets
	as            wire.Consumer
	err           error // of the configuration
	busy          atomic.Bool
	group         *membership
	firstInfo     atomic.Pointer[topicInfo] // the topic before the first poll
	oldestOffset  atomic.Pointer[uint64]    // see oldestCommitted

	mu        sync.Mutex
	positions map[uint32]*position
	leaving   map[uint32]*position     // of a group's partitions that go to other members
	handing   map[uint32]chan struct{} // closed when the newest hand-over of a partition has ended
	current   *position                // of the message that the loop is processing
	failed    *failure                 // set by Retry for that message
	info      *topicInfo               // what positions were compared with last
}

// position is where the consumer is in one incarnation of a partition. Guarded by
// Consumer.mu.
type position struct {
	partition     uint32
	born          incarnation // not known before the first poll
	next          uint64      // offset of the next message to hand out
	known         bool        // next is valid
	handled       uint64      // offset of the newest handled message
	dirty         bool        // handled is not stored yet
	tried         uint64      // offset after the newest message that the program tried to commit
	live          bool        // belongs to the current incarnation of the topic
	life          int         // messages polled under an earlier value are discarded
	skipCommitted bool        // the committed offset is ignored
	unsure        bool        // another member of the group may have advanced since
	sought        bool        // next was set by Seek, and overrides the committed offset
	soughtIn      int         // the life that the last Seek began
	storing       bool
	rests         bool          // paused until the commit ends
	stores        chan struct{} // held during a commit, so that an older offset cannot overwrite a newer one
	due           time.Time     // of the next poll
	attempts      int           // that failed to handle the message at next
	tenure        tenure        // of a member, in which a message was handed out last
	last          lastRead      // of the messages handed out

	run     *run // with CommitManually
	rewound bool // a transaction has failed, so none of its messages may be committed in another
	after   *run // the failed run that this position repeats, until it delivers a message

	start *uint64 // the first offset that FromEnd delivers, once it is chosen; guarded by stores

	retried uint64 // the message that inherited attempts belong to; a rewind may redeliver earlier ones first
}

// Consumer creates a consumer of a topic. Offsets are committed under the given name, so the consumer resumes after the last message that a
// consumer of that name processed. A consumer without a name ("") commits nothing and starts over each time. No request is sent before
// [Consumer.Messages].
//
// A message counts as processed when the loop body asks for the next one. Offsets of processed messages are committed every second, unless
// an option changes that. Delivery is at least once: after a crash some messages are redelivered, and none is skipped.
func (c *Client) Consumer(stream, topic, name string, opts ...ConsumerOption) *Consumer {
	cfg := consumerConfig{start: wire.FromFirst()}
	for _, f := range opts {
		f(&cfg)
	}
	orDuration(&cfg.pollInterval, DefaultPollInterval)
	orDuration(&cfg.retryFirst, DefaultRetryPause)
	orDuration(&cfg.retryLongest, DefaultLongestRetry)
	if cfg.pollMessages == 0 {
		cfg.pollMessages = defaultPollCount
	}
	k := &Consumer{c: c, stream: ident(stream), topic: ident(topic), cfg: cfg, named: name != ""}
	k.positions, k.leaving, k.handing = make(map[uint32]*position), make(map[uint32]*position), make(map[uint32]chan struct{})
	if !k.named {
		if cfg.group || cfg.commit.kind != commitDefault {
			k.err = fmt.Errorf("a consumer without a name cannot commit offsets or join a group: %w", wire.ErrInvalidIdentifier)
		}
		k.as = wire.SingleConsumer(wire.ID(0))
		return k
	}
	if cfg.commit.kind == commitDefault {
		k.cfg.commit = commitPolicy{kind: commitInterval, interval: DefaultCommitInterval}
	}
	id := ident(name)
	if text, ok := id.Text(); ok && wire.ValidateName(text) != nil {
		k.err = fmt.Errorf("consumer name %q: %w", name, wire.ErrInvalidIdentifier)
	}
	k.as = wire.SingleConsumer(id)
	if cfg.group {
		k.as = wire.GroupConsumer(id)
		k.group = newMembership(k, id)
	}
	return k
}

// Messages iterates over the topic's messages and waits for new ones, until ctx is done, the client is closed or the loop exits. Messages
// of one partition arrive in order. Partitions are polled in turn, once each.
//
// An error is yielded without a message. After a transient error, such as ErrUnavailable, the iteration retries with a backoff that grows
// to several seconds, and yields the error again if it persists. A fatal error, such as ErrNotFound, ErrUnauthorized or ErrClosed, ends the
// iteration. A loop may therefore log errors and continue. The end of ctx is not an error. A later iteration resumes where this one
// stopped. If the loop exited by break, return or a panic, its current message was not processed, and is delivered again.
//
// ErrUnavailable is fatal too once Reconnect.Retries is exhausted.
//
// A topic or partition that is deleted and recreated counts as a new one. The consumer starts over in it, after its committed offset or
// else where the options say, and drops its uncommitted offsets of the old one. It detects this by the metadata position in poll replies:
// after every metadata change, by any client, it reloads the topic once. It also reloads the topic before a commit, unless a reload or a
// poll has confirmed the topic within the last poll interval, and always before the final commit of an iteration. A commit that is in
// flight while the topic is recreated applies to the new topic. So does a commit in a cluster if the session's node has not yet learned of
// the change. The protocol cannot restrict a commit to one incarnation of a topic.
//
// A purge does not affect the consumer, since offsets continue. Apache Iggy restarts them, which the consumer detects only if it has
// fetched a message of the partition, and then polls while the partition ends before its offset, or after a reconnection. In the same way
// it detects that a power failure has removed the end of a partition, and continues at the first message that was written afterwards.
func (k *Consumer) Messages(ctx context.Context) iter.Seq2[Received, error] {
	return func(yield func(Received, error) bool) {
		if k.err != nil {
			yield(Received{}, k.err)
			return
		}
		if !k.busy.CompareAndSwap(false, true) {
			yield(Received{}, fmt.Errorf("consumer: an iteration is already running: %w", wire.ErrInvalidCommand))
			return
		}
		defer k.busy.Store(false)
		if err := k.checkDeadLetter(ctx); err != nil {
			yield(Received{}, err)
			return
		}
		if k.group != nil {
			if err := k.group.start(); err != nil {
				yield(Received{}, err)
				return
			}
		}
		fctx, stop := context.WithCancel(ctx)
		f := newFetcher(k)
		done := make(chan struct{})
		go func() {
			defer close(done)
			f.run(fctx)
		}()
		it := &iteration{k: k, ctx: ctx, yield: yield, committed: time.Now()}
		defer func() { // also when the loop body panics
			stop()
			<-done
			f.discard()
			it.finish()
		}()
		it.run(f)
	}
}

// Commit commits the offset of a processed message. A poll with FromNext then starts after it.
//
// If the group has rebalanced since the message was delivered, a higher committed offset is kept, because another member may have committed
// it.
//
// Commit returns ErrNotFound if the message's topic or partition has since been deleted.
func (k *Consumer) Commit(ctx context.Context, m Received) error {
	ctx, cancel := k.c.bound(ctx)
	defer cancel()
	if k.err != nil {
		return k.err
	}
	if !k.named {
		return fmt.Errorf("commit: a consumer without a name has no offsets: %w", wire.ErrInvalidIdentifier)
	}
	if m.born != (incarnation{}) {
		same, err := k.same(ctx, m.Partition, m.born, k.lately())
		if err != nil {
			return err
		}
		if !same {
			return fmt.Errorf("message %d of partition %d: %w: %w", m.Offset, m.Partition, ErrNotFound, errRecreated)
		}
	}
	err := k.storeOffset(ctx, m.Partition, m.Offset, m.tenure)
	k.mu.Lock()
	defer k.mu.Unlock()
	if err == nil && m.run != nil && m.run.k == k {
		m.run.commit(m.Offset)
	}
	k.noteCommit(m.Partition, m.born, m.Offset, err == nil)
	return err
}

// noteCommit records the program's attempt to commit an offset. It requires k.mu.
func (k *Consumer) noteCommit(partition uint32, born incarnation, offset uint64, stored bool) {
	leaving := k.leaving[partition]
	for _, p := range [...]*position{k.positions[partition], leaving} {
		if p == nil || p.born.differs(born) {
			continue
		}
		if p.tried = max(p.tried, offset+1); !stored {
			continue
		}
		p.dirty = p.dirty && p.handled > offset
		if p.known && p.next == offset {
			p.next++ // handled, also when the loop is left at it
		}
	}
	if leaving != nil {
		k.c.run(func() { k.handOver(leaving) })
	}
}

// storeOffset stores an offset; in a group it was read in a tenure of the member.
func (k *Consumer) storeOffset(ctx context.Context, partition uint32, offset uint64, in tenure) error {
	if k.group != nil {
		return k.group.storeOffset(ctx, partition, offset, in)
	}
	return k.c.storeOffset(ctx, k.as, k.stream, k.topic, partition, offset, 0)
}

// lately is how old what is known of the topic may be when an offset is stored.
func (k *Consumer) lately() time.Time { return time.Now().Add(-k.cfg.pollInterval) }

// same reports whether a partition was still the same incarnation at the given
// time or later. When it is not the consumer starts over.
func (k *Consumer) same(ctx context.Context, partition uint32, born incarnation, since time.Time) (bool, error) {
	info, err := k.c.topics.since(ctx, k.stream, k.topic, since)
	if err != nil {
		return false, fmt.Errorf("topic %v of stream %v: %w", k.topic, k.stream, err)
	}
	k.startOver(info)
	return !born.differs(info.incarnation(partition)), nil
}

// startOver drops the positions of partitions that were deleted or recreated, because their uncommitted offsets belong to the old
// partitions.
func (k *Consumer) startOver(info *topicInfo) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.info == info || k.info != nil && info.at.Before(k.info.at) {
		return // it is known, or a poll that took long brought it
	}
	k.info = info
	if k.group != nil {
		k.group.look()
	}
	for id, p := range k.positions {
		k.reconcile(p, info.incarnation(id))
	}
}

// reconcile drops a position that belongs to another incarnation of its partition; k.mu is held.
func (k *Consumer) reconcile(p *position, now incarnation) {
	if p.born.differs(now) {
		k.leave(p)
	}
}

// leave forgets a position; k.mu is held.
func (k *Consumer) leave(p *position) {
	if p.live = false; k.positions[p.partition] == p {
		delete(k.positions, p.partition)
	}
}

// Close leaves the consumer group, if any. The consumer keeps its assigned partitions until it or the client is closed, even while no
// iteration is running.
//
// Close ends a member's running iteration with ErrClosed. It has no effect on a standalone consumer, which holds nothing between
// iterations: cancel the context of [Consumer.Messages] to end its loop.
func (k *Consumer) Close(ctx context.Context) error {
	if k.group == nil {
		return nil
	}
	return k.group.leave(ctx)
}

// position finds or makes the position of a partition; k.mu is held.
func (k *Consumer) position(partition uint32) *position {
	p, ok := k.positions[partition]
	if !ok {
		p = &position{partition: partition, live: true, stores: make(chan struct{}, 1)}
		k.positions[partition] = p
		k.beginRun(p)
	}
	return p
}

// over reports whether ctx has ended or is about to: a request that took its
// deadline from ctx can give up a moment before the timer of ctx fires.
func over(ctx context.Context) bool {
	if ctx.Err() != nil {
		return true
	}
	d, ok := ctx.Deadline()
	return ok && !time.Now().Before(d)
}

// iteration is the consuming side of Messages.
type iteration struct {
	k     *Consumer
	ctx   context.Context // lives as long as the iteration
	yield func(Received, error) bool

	count     int       // handled since the last commit
	committed time.Time // of the last commit
}

// run hands out what the fetcher brings until one side stops.
func (it *iteration) run(f *fetcher) {
	var tick <-chan time.Time
	if it.k.cfg.commit.kind == commitInterval {
		t := time.NewTicker(max(it.k.cfg.commit.interval, time.Millisecond))
		defer t.Stop()
		tick = t.C
	}
	for {
		select {
		case ch, ok := <-f.chunks:
			if !ok || !it.chunk(ch) {
				return
			}
			f.handled()
		case <-tick:
			if !it.commit() {
				return
			}
		case <-it.ctx.Done():
			return
		}
	}
}

func (it *iteration) chunk(ch chunk) bool {
	if ch.err != nil {
		return it.yield(Received{}, ch.err)
	}
	if it.k.cfg.views {
		defer ch.polled.Release()
	}
	for m := range ch.polled.Messages() {
		passed, ours := it.take(&ch, &m)
		if !ours {
			return true // the partition was reassigned or deleted
		}
		if passed {
			continue
		}
		// The position passes the message when it is handled: one at which the loop
		// is left, in whatever way, comes again.
		if over(it.ctx) || !it.deliver(&m) {
			return false
		}
		if again, more := it.done(ch.pos, &m); again || !more {
			return more
		}
	}
	if it.k.cfg.commit.kind == commitBatch {
		return it.commit()
	}
	return true
}

// deliver runs the loop's body, and reports whether the loop continues.
func (it *iteration) deliver(m *Received) (more bool) {
	k := it.k
	if m.ctx = it.ctx; len(k.c.h.delivery) == 0 {
		return it.yield(*m, nil)
	}
	_ = k.c.h.aroundDelivery(k.stream, k.topic, m, func() error { // only the hooks need the result
		if more = it.yield(*m, nil); !more {
			return errInterrupted
		}
		k.mu.Lock()
		defer k.mu.Unlock()
		if k.failed != nil {
			return cmp.Or(k.failed.cause, errRetryRequested)
		}
		return nil
	})
	return more
}

// take makes a message the loop's current one, unless it was already processed or its partition is no longer assigned to this consumer. A
// message that was committed with its poll is delivered anyway, because no other member will get it.
func (it *iteration) take(ch *chunk, m *Received) (passed, ours bool) {
	k, p := it.k, ch.pos
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.group != nil && !k.group.valid() && ch.life == p.life {
		p.life++ // if it is ours after all it is polled again from here
	}
	if !p.live || ch.life < p.soughtIn || ch.life != p.life && k.cfg.commit.kind != commitOnPoll {
		return false, false
	}
	if p.known && m.Offset < p.next {
		return true, true
	}
	p.next, p.known, p.sought, p.last = m.Offset, true, false, lastRead{m.Offset, m.Timestamp, ch.session}
	if k.group != nil {
		p.tenure = tenure{k.group.present(), k.group.followed.Load()}
	}
	if m.born, m.tenure, m.run = p.born, p.tenure, ch.run; m.run != nil {
		m.run.deliver(m.Offset)
	}
	k.current, k.failed = p, nil
	return false, true
}

// done is called when the loop asks for the next message, and commits if the policy requires it. again reports that the message will be
// redelivered.
func (it *iteration) done(p *position, m *Received) (again, more bool) {
	k, policy := it.k, it.k.cfg.commit
	k.mu.Lock()
	if f := k.failed; f != nil {
		k.mu.Unlock()
		again, more = it.retry(p, m, f)
		if k.transferRetry(p, m, again); again || !more {
			return again, more
		}
		k.mu.Lock()
	}
	if m.Offset >= p.retried {
		p.attempts = 0
	}
	if p.next <= m.Offset && !p.sought { // else the program has committed it, or called Seek
		p.next = m.Offset + 1
		if k.named && policy.kind != commitOnPoll {
			p.handled, p.dirty = m.Offset, true
		}
	}
	k.letGo(p)
	k.mu.Unlock()
	it.count++
	if policy.kind == commitEvery && it.count >= policy.n || policy.kind == commitInterval && time.Since(it.committed) >= policy.interval {
		return false, it.commit()
	}
	return false, true
}

// letGo records that the loop has finished with its current message. It requires k.mu.
func (k *Consumer) letGo(p *position) {
	k.current = nil
	if k.leaving[p.partition] == p {
		k.c.run(func() { k.handOver(p) })
	}
}

// commit commits the offsets of processed messages, and yields any error to the loop.
func (it *iteration) commit() bool {
	it.count, it.committed = 0, time.Now()
	list := it.k.dirty(false)
	if len(list) == 0 {
		return true
	}
	errs := it.k.storeAll(it.ctx, list, it.k.lately())
	wait, strict := patience, it.k.cfg.commit.kind != commitInterval
	if strict {
		wait = commitPatience
	}
	t := time.NewTimer(wait)
	defer t.Stop()
	for range list {
		select {
		case err := <-errs:
			if err == nil || over(it.ctx) {
				continue
			}
			if !it.yield(Received{}, fmt.Errorf("commit: %w", err)) || lasting(err) {
				return false
			}
		case <-t.C:
			if strict {
				it.k.rest(list)
			}
			return true
		}
	}
	return true
}

// finish commits the remaining offsets. If that fails, the messages are redelivered.
func (it *iteration) finish() {
	k := it.k
	k.mu.Lock()
	if k.current != nil {
		k.letGo(k.current)
	}
	k.mu.Unlock()
	if k.group != nil && !k.group.valid() {
		return // others read on
	}
	list := k.dirty(true)
	if len(list) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(it.ctx), commitTimeout)
	defer cancel()
	errs := k.storeAll(ctx, list, time.Now())
	for range list {
		<-errs
	}
}

// dirty are the positions to store; those that are being stored only at the end.
func (k *Consumer) dirty(end bool) []*position {
	k.mu.Lock()
	defer k.mu.Unlock()
	var list []*position
	for _, p := range k.positions {
		if p.dirty && (end || !p.unsure && !p.storing) && k.cfg.commit.kind != commitManually {
			p.storing = true
			list = append(list, p)
		}
	}
	return list
}

// rest pauses the partitions whose commits are still in flight.
func (k *Consumer) rest(list []*position) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, p := range list {
		if p.storing {
			p.rests = true
			p.life++
		}
	}
}

// storeAll stores several positions side by side, and gives an outcome for each.
func (k *Consumer) storeAll(ctx context.Context, list []*position, since time.Time) <-chan error {
	errs := make(chan error, len(list))
	for _, p := range list {
		store := func() {
			err := k.store(ctx, p, since)
			k.mu.Lock()
			p.storing, p.rests = false, false
			k.mu.Unlock()
			errs <- err
		}
		if !k.c.run(store) {
			errs <- ErrClosed
		}
	}
	return errs
}

// store writes the handled offset of a position if its partition was still the same
// at the given time or later.
func (k *Consumer) store(ctx context.Context, p *position, since time.Time) error {
	select {
	case p.stores <- struct{}{}:
		defer func() { <-p.stores }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	k.mu.Lock()
	offset, born, in, live := p.handled, p.born, p.tenure, p.live
	if p.unsure {
		in.term = 0
	}
	k.mu.Unlock()
	if !live {
		return nil // its offset belongs to messages that no longer exist
	}
	same, err := k.same(ctx, p.partition, born, since)
	if err != nil || !same {
		return err
	}
	err = k.storeOffset(ctx, p.partition, offset, in)
	if err != nil && (k.group == nil || !errors.Is(err, wire.ErrConsumerGroupPartitionNotOwned)) {
		if errors.Is(err, wire.ErrInvalidOffset) || errors.Is(err, ErrNotFound) {
			k.c.topics.invalidate(k.stream, k.topic) // perhaps it is another one by now
		}
		return err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if p.handled == offset {
		p.dirty = false
	}
	return nil
}
