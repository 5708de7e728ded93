package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/wire"
)

const (
	// groupInterval is how often a member at least asks for its partitions.
	groupInterval = time.Second
	// groupTrust is how old the answer may be for the loop to go on: a process that was stopped for longer may have lost them.
	groupTrust = 5 * time.Second
)

// membership is a consumer's part in a consumer group. It belongs to the session: a
// new one must join again. It lasts from the first iteration until Close, so that
// partitions can go to others also while no iteration runs, or a slow one.
type membership struct {
	k     *Consumer
	id    wire.Identifier
	again chan struct{} // wakes run; capacity 1

	joined   atomic.Uint64 // generation of the link it was joined on, 0 = not a member
	whippet  atomic.Bool   // that link is to a Whippet server
	sought   atomic.Bool   // a join was sent and not refused: it may be a member without having heard of it
	asked    atomic.Int64  // when the last question for the partitions was sent that was answered, in ns since 1970
	followed atomic.Uint64 // generation of the group whose assignment the consumer follows
	known    uint64        // generation of the group for which going was answered; run's
	latest   uint64        // generation of the group at the last answer, 0 = none since it joined; run's
	told     uint64        // metadata position of that answer; run's

	// A term ends with the membership, or when the member may have lost partitions for a moment. writes is held by the offset writes of
	// a term, and changes hands between two.
	terms   atomic.Uint64 // that there were; the number of this one
	writes  sync.RWMutex
	term    context.Context
	endTerm context.CancelCauseFunc

	mu         sync.Mutex
	stop       context.CancelFunc // of run; nil = it does not run
	done       chan struct{}
	partitions []uint32
	synced     bool          // partitions is what the server said, and err nil
	err        error         // why there is nothing to say
	position   uint64        // metadata position as of which the consumer follows the assignment
	changed    chan struct{} // closed at every change of the above
}

// tenure is when a member was given a message. By the term the member sees that it may have lost the partition since; by the generation
// the server does, also when the member has not heard of it yet or the commit is long under way.
type tenure struct{ term, generation uint64 }

func newMembership(k *Consumer, id wire.Identifier) *membership {
	m := &membership{k: k, id: id, again: make(chan struct{}, 1), changed: make(chan struct{})}
	m.err = fmt.Errorf("consumer group %v: %w", id, wire.ErrConsumerGroupMemberNotFound)
	m.term, m.endTerm = context.WithCancelCause(k.c.ctx)
	return m
}

// memberKey is what a session can be a member of once.
type memberKey struct{ stream, topic, group wire.Identifier }

func (m *membership) key() memberKey { return memberKey{m.k.stream, m.k.topic, m.id} }

// start has a consumer take part, in place of an earlier one of the same client.
func (m *membership) start() error {
	c, key := m.k.c, m.key()
	c.mu.Lock()
	before := c.members[key]
	if before != nil && before != m && before.k.busy.Load() {
		c.mu.Unlock()
		return fmt.Errorf("consumer group %v: this client is already a member; each member needs its own client: %w",
			m.id, wire.ErrInvalidCommand)
	}
	c.members[key] = m
	c.mu.Unlock()
	if before != nil && before != m {
		before.halt()
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.stop != nil {
		return nil
	}
	ctx, stop := context.WithCancel(c.ctx)
	done := make(chan struct{})
	if !c.run(func() { defer close(done); m.run(ctx) }) {
		stop()
		return ErrClosed
	}
	m.stop, m.done, m.synced, m.err = stop, done, false, nil
	return nil
}

// halt stops run and cancels the offset writes in flight. The next consumer starts at the committed offset, and those writes could
// otherwise overwrite its commits. The membership on the server is unchanged.
func (m *membership) halt() {
	m.mu.Lock()
	stop, done := m.stop, m.done
	m.mu.Unlock()
	if stop != nil {
		stop()
		<-done
	}
	m.joined.Store(0)
	m.endTerm(errNoMember)
}

// leave ends the membership.
func (m *membership) leave(ctx context.Context) error {
	c := m.k.c
	m.halt()
	c.mu.Lock()
	if c.members[m.key()] == m {
		delete(c.members, m.key())
	}
	c.mu.Unlock()
	if !m.sought.Swap(false) {
		return nil
	}
	err := c.metadata(ctx, &wire.LeaveConsumerGroup{Stream: m.k.stream, Topic: m.k.topic, Group: m.id})
	if errors.Is(err, ErrNotFound) {
		return nil
	}
	return err
}

// valid reports whether the session is still the one that joined: without it others get the partitions.
func (m *membership) valid() bool {
	l := m.k.c.session.now.Load()
	return l != nil && l.usable() && l.gen == m.joined.Load() && time.Now().UnixNano()-m.asked.Load() < int64(groupTrust)
}

// look schedules a refresh of the assignment, after the server rejected a partition or the metadata changed.
func (m *membership) look() {
	select {
	case m.again <- struct{}{}:
	default:
	}
}

// assignment gives the partitions to poll, as soon as they are known.
func (m *membership) assignment(ctx context.Context) ([]uint32, error) {
	for {
		m.mu.Lock()
		list, synced, err, changed := m.partitions, m.synced, m.err, m.changed
		m.mu.Unlock()
		if err != nil || synced && m.valid() {
			return list, err
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

// reach waits until the consumer follows the assignment as of a metadata position, which came with what was polled.
//
// Between two looks at the assignment a partition can go to another member and come back. What is polled of it after that, from where
// this member was, the other one has handled: it must not be handed out, and its offset not be stored over the newer one.
func (m *membership) reach(ctx context.Context, position uint64) error {
	for looks := 0; ; looks++ {
		m.mu.Lock()
		there, changed := m.position >= position, m.changed
		m.mu.Unlock()
		if there {
			return nil
		}
		if looks > 1 { // the node that answers is behind
			m.k.c.session.suspect(m.k.c.router.coordinator())
			if err := sleep(ctx, resendPause); err != nil {
				return err
			}
		}
		m.look()
		select {
		case <-changed:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// follow tells those who wait that the consumer follows the assignment as of the last answer.
func (m *membership) follow() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.position = m.told
	m.followed.Store(m.latest)
	close(m.changed)
	m.changed = make(chan struct{})
}

// run joins, and joins again with each new session, and follows the assignment.
func (m *membership) run(ctx context.Context) {
	checked := time.Now()
	for failures := 0; ; {
		a, lost, err := m.sync(ctx)
		if ctx.Err() != nil {
			err = ErrClosed
		}
		m.mu.Lock()
		m.partitions, m.synced, m.err = a.Partitions, err == nil, err
		if lasting(err) {
			m.stop() // a later iteration starts it again
			m.stop = nil
		}
		close(m.changed)
		m.changed = make(chan struct{})
		m.mu.Unlock()
		if lasting(err) {
			return
		}
		wait := groupInterval
		if err == nil {
			missed := m.latest != 0 && a.Generation != m.latest && a.Generation != m.latest+1
			m.latest = a.Generation
			m.k.assign(a.Partitions, m.going(ctx, &a), missed)
			if missed {
				m.renewTerm() // after that: no message of the old one is handed out any more
			}
			m.follow()
		}
		switch {
		case err != nil:
			wait = backoff(failures, m.k.cfg.pollInterval, maxErrorPause)
			failures++
		case len(a.Partitions) == 0 || m.k.handling():
			// No poll would be refused, or bring news.
			wait, failures = m.k.cfg.pollInterval, 0
		default:
			failures = 0
		}
		if err == nil && len(a.Partitions) == 0 && time.Since(checked) >= groupInterval {
			// No primary would reveal that the session's node is cut off, and its assignment outdated.
			m.k.c.session.suspect(m.k.c.router.coordinator())
			checked = time.Now()
		}
		t := time.NewTimer(wait)
		select {
		case <-m.again:
		case <-lost:
		case <-t.C:
		case <-ctx.Done():
		}
		t.Stop()
	}
}

// sync asks for the assignment, and joins before that when it has to. lost closes when the session ends that is the member.
func (m *membership) sync(ctx context.Context) (a wire.GroupAssignment, lost <-chan struct{}, err error) {
	c, k := m.k.c, m.k
	for tries := 0; tries < 3; {
		l, err := c.session.ready(ctx)
		if err != nil {
			return a, nil, err
		}
		if m.joined.Load() != l.gen {
			m.renew()
			m.sought.Store(true)
			if err := m.join(ctx); err != nil {
				if lasting(err) {
					m.sought.Store(false)
				}
				return a, l.closed, err
			}
			if !l.usable() {
				continue // who joined is gone
			}
			k.renew() // also what was begun meanwhile
			m.whippet.Store(l.caps.whippet)
			m.joined.Store(l.gen)
			m.latest = 0
		}
		asked := time.Now().UnixNano()
		req := &wire.SyncConsumerGroup{Stream: k.stream, Topic: k.topic, Group: m.id}
		got, err := c.readCall(ctx, readOf(req), needSession)
		now := new(wire.GroupAssignment)
		if err == nil {
			now, err = found(req, got.payload, now)
		}
		if err == nil {
			m.asked.Store(asked)
			m.told = got.position
			return *now, l.closed, nil
		}
		if !errors.Is(err, ErrNotFound) {
			return a, l.closed, err
		}
		m.joined.Store(0) // not a member any more
		if l.usable() {
			tries++
		}
	}
	return a, nil, fmt.Errorf("consumer group %v: the server did not retain this client's membership: %w", m.id, ErrUnavailable)
}

// going returns the partitions that this member still owns but that are being revoked. A partition that is assigned and revoked between two
// syncs is in neither assignment. A new primary cannot know that it was never read, and waits for the member to release it.
func (m *membership) going(ctx context.Context, a *wire.GroupAssignment) []uint32 {
	if a.Generation == m.known || len(a.Partitions) == 0 { // who gives some up keeps others
		return nil
	}
	k := m.k
	g, err := find(ctx, k.c, &wire.GetConsumerGroup{Stream: k.stream, Topic: k.topic, Group: m.id}, new(wire.GroupDetails))
	if err != nil {
		return nil
	}
	m.known = a.Generation
	for _, member := range g.Members {
		if slices.Contains(member.Partitions, a.Partitions[0]) {
			return member.Partitions
		}
	}
	return nil
}

// errNoMember ends offset writes with the membership that they were made under.
var errNoMember = errors.New("the session lost its group membership")

// renew is called before the session rejoins. An offset write of the former membership that was retried afterwards would overwrite another
// member's later commit.
func (m *membership) renew() {
	m.joined.Store(0)
	m.mu.Lock()
	m.synced = false
	m.mu.Unlock()
	m.renewTerm()
	m.k.renew()
}

// renewTerm cancels the offset writes in flight. Their callers first check whether another member has committed a higher offset.
func (m *membership) renewTerm() {
	m.endTerm(errNoMember)
	m.writes.Lock()
	defer m.writes.Unlock()
	m.terms.Add(1)
	m.term, m.endTerm = context.WithCancelCause(m.k.c.ctx)
}

// present is the number of the term, 0 = not a member.
func (m *membership) present() uint64 {
	if m.joined.Load() == 0 {
		return 0
	}
	return m.terms.Load()
}

// storeOffset commits an offset that was read in a tenure. If its term is over, it first checks whether another member has committed a
// higher offset, because an Apache Iggy server does not check that.
func (m *membership) storeOffset(ctx context.Context, partition uint32, offset uint64, in tenure) error {
	k := m.k
	for {
		if in.term == 0 || in.term != m.present() {
			if _, err := m.assignment(ctx); err != nil {
				return fmt.Errorf("commit: %w", err)
			}
			in.term = m.present()
			r, err := k.c.storedOffset(ctx, k.as, k.stream, k.topic, partition)
			if err != nil && !errors.Is(err, ErrNotFound) || err == nil && r.StoredOffset >= offset {
				return err
			}
		}
		err := m.write(ctx, partition, offset, in)
		if !errors.Is(err, errNoMember) {
			return err
		}
		in.term = 0
	}
}

// write stores an offset unless the term ends before it is.
func (m *membership) write(ctx context.Context, partition uint32, offset uint64, in tenure) error {
	m.writes.RLock()
	defer m.writes.RUnlock()
	if in.term == 0 || in.term != m.present() {
		return errNoMember
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(m.term, func() { cancel(errNoMember) })()
	if !m.whippet.Load() {
		in.generation = 0
	}
	err := m.k.c.storeOffset(ctx, m.k.as, m.k.stream, m.k.topic, partition, offset, in.generation)
	if isMissingGroup(err) { // the member recreates it, so the program sees a rebalance
		return fmt.Errorf("consumer group %v was deleted, and partition %d is not assigned again yet: %w", m.id, partition,
			wire.ErrConsumerGroupPartitionNotOwned)
	}
	return err
}

func (m *membership) join(ctx context.Context) error {
	c, k := m.k.c, m.k
	join := &wire.JoinConsumerGroup{Stream: k.stream, Topic: k.topic, Group: m.id}
	err := c.metadata(ctx, join)
	if name, named := m.id.Text(); named && isMissingGroup(err) {
		create := &wire.CreateConsumerGroup{Stream: k.stream, Topic: k.topic, Name: name}
		if err = c.ensure(ctx, func(ctx context.Context) error { return c.metadata(ctx, create) }); err == nil {
			err = c.metadata(ctx, join)
		}
	}
	if err != nil {
		return fmt.Errorf("join consumer group %v: %w", m.id, err)
	}
	return nil
}

// isNotOwner reports whether an offset write was refused because the partition is another member's, or the group does not exist. A member
// recovers from both by asking for its assignment.
func isNotOwner(err error) bool {
	return errors.Is(err, wire.ErrConsumerGroupPartitionNotOwned) || isMissingGroup(err)
}

func isMissingGroup(err error) bool {
	return errors.Is(err, wire.ErrConsumerGroupIdNotFound) || errors.Is(err, wire.ErrConsumerGroupNameNotFound)
}

// handling reports whether the loop has a message.
func (k *Consumer) handling() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.current != nil
}

// renew resets the position of every partition, because other members may have advanced in any of them.
func (k *Consumer) renew() {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, p := range k.positions {
		p.renew()
	}
	clear(k.leaving)
}

// renew makes a partition resume after the offset that other members may have committed. It requires Consumer.mu.
func (p *position) renew() {
	p.life++
	p.unsure, p.skipCommitted = !p.sought, false
}

// doubt is called when the server refused a partition: it may have been another member's for a moment.
func (k *Consumer) doubt(c *cursor) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if p := c.pos; p.life == c.life && !p.sought {
		p.unsure, p.skipCommitted = true, false
		c.next, c.known, c.skipCommitted = p.next, false, false
	}
}

// resume continues in a partition that another member may have owned: at this consumer's position, or after an offset committed since.
func (k *Consumer) resume(c *cursor) {
	k.mu.Lock()
	defer k.mu.Unlock()
	p := c.pos
	if !p.unsure || p.life != c.life {
		return
	}
	p.unsure = false
	if p.known && c.known && c.next > p.next {
		p.next, p.dirty = c.next, false
	}
	c.known = c.known || p.known
}

// assign gives up the partitions that are not in the list, and those that are known to go. That of the message that
// the loop has follows when it is handled. With missed there was an assignment of which this member has not heard: also what it has may
// have been another's.
func (k *Consumer) assign(list, going []uint32, missed bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, id := range slices.Concat(list, going) {
		k.position(id) // also one that goes again before it is polled has to be given up: it may have been ours before
	}
	for id, p := range k.positions {
		if slices.Contains(list, id) {
			if missed {
				p.renew()
			}
			continue
		}
		p.life++
		delete(k.positions, id)
		if k.leaving[id] == nil {
			k.leaving[id] = p
		}
		k.c.run(func() { k.handOver(p) })
	}
}

// handOver commits the processed messages of a partition that is being revoked, and tells its primary that this member has released it.
// With CommitManually it waits for the program to commit the messages that it received, up to the server's time limit.
func (k *Consumer) handOver(p *position) {
	k.mu.Lock()
	manual := k.cfg.commit.kind == commitManually
	if k.leaving[p.partition] != p || k.current == p || manual && p.dirty && p.tried <= p.handled {
		k.mu.Unlock()
		return
	}
	delete(k.leaving, p.partition)
	dirty := p.dirty && !manual
	before, through := k.handing[p.partition], make(chan struct{})
	k.handing[p.partition] = through
	k.mu.Unlock()
	defer close(through)
	if before != nil {
		<-before // it may still have to commit, and finishing first would release the partition without that offset
	}
	ctx, cancel := k.c.bound(k.c.ctx)
	defer cancel()
	if dirty {
		_ = k.store(ctx, p, k.lately()) // after a failure the new owner receives the messages again
	}
	req := wire.PollMessages{
		Consumer: k.as, Stream: k.stream, Topic: k.topic, Partition: wire.SomePartition(p.partition), Strategy: wire.FromNext(),
	}
	k.c.catchUp(ctx, k.stream, k.topic, p.partition) // one that does not know the member answers as if that had been through
	for {
		// Until the primary knows that the partition is to go it answers as it does to any poll for no messages.
		var answer Polled
		_, err := k.c.poll(ctx, &req, pollMode{}, &answer)
		if err != nil || answer.PartitionID == wire.PollResync || k.group.has(p.partition) || sleep(ctx, handOverPause) != nil {
			return
		}
	}
}

// givesUp reports whether a commit from this member's previous ownership of a partition is still pending. Starting at the committed offset
// would then redeliver processed messages. It requires Consumer.mu.
func (k *Consumer) givesUp(partition uint32) bool {
	if k.leaving[partition] != nil {
		return k.cfg.commit.kind != commitManually // the program may commit only after it has got more
	}
	select {
	case <-k.handing[partition]:
		return false
	default:
		return k.handing[partition] != nil
	}
}

const handOverPause = 5 * time.Millisecond

// has reports whether a partition is this member's.
func (m *membership) has(partition uint32) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Contains(m.partitions, partition)
}
