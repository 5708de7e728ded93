package broker

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

// FetchLimits bound the fetches of a node. Zero values take the defaults in parentheses.
type FetchLimits struct {
	MaxWait           time.Duration // longer waits are shortened (30 s)
	MaxWaiting        int           // of the node (1024)
	MaxWaitingSession int           // of one session on this node (64)
	MaxReadBytes      int           // of one reply (16 MiB)
	MaxInFlightBytes  int64         // of all reads in progress; further reads wait (64 MiB)
}

// ErrFetchCanceled is the outcome of a canceled fetch that does not commit. Its client expects no reply.
var ErrFetchCanceled = errors.New("the fetch was canceled")

// Fetches serves a node's deferred polls and grouped fetches.
type Fetches struct {
	limits   FetchLimits
	inFlight memory.Account // the byte limits of the reads in progress

	mu        sync.Mutex
	active    map[*Conn][]*fetch
	waiting   int
	bySession map[wire.U128]int // waiting fetches by client id
}

func newFetches(l FetchLimits) *Fetches {
	l.MaxWait, l.MaxReadBytes = cmp.Or(l.MaxWait, 30*time.Second), cmp.Or(l.MaxReadBytes, 16<<20)
	l.MaxWaiting, l.MaxWaitingSession = cmp.Or(l.MaxWaiting, 1024), cmp.Or(l.MaxWaitingSession, 64)
	s := &Fetches{limits: l, active: map[*Conn][]*fetch{}, bySession: map[wire.U128]int{}}
	s.inFlight.Size = cmp.Or(l.MaxInFlightBytes, 64<<20)
	return s
}

// Fetches returns the node's fetch service.
func (b *Broker) Fetches() *Fetches { return b.fetches }

// FetchRequest is a fetch with what its transport knows about it.
type FetchRequest struct {
	*command.Fetch

	Number uint64          // identifies it for Cancel
	Ctx    context.Context // if set, its end cancels the fetch
	// MaxWaiting is how many fetches of the connection may wait before its transport would hold up other requests; 0 = no limit.
	MaxWaiting int
	// Single means that there is one target, whose error is that of the request, and that a success always has its section.
	Single bool
	// AnyIncarnation accepts the incarnation that a target has when the fetch begins.
	AnyIncarnation bool
}

// DeferredPoll returns the request for a deferred poll of one partition. It does not alias q.
func DeferredPoll(q *command.DeferredPoll, at command.Context) (FetchRequest, error) {
	if q.Consumer.Kind == wire.ConsumerGroup && !q.Partition.Given {
		return FetchRequest{}, wire.ErrInvalidIdentifier
	}
	return FetchRequest{Single: true, Fetch: &command.Fetch{
		Wait: q.Wait, Consumer: wire.Consumer{Kind: q.Consumer.Kind, ID: q.Consumer.ID.Clone()}, Stream: q.Stream.Clone(), Topic: q.Topic.Clone(),
		Count: q.Count, AutoCommit: q.AutoCommit,
		Targets: []command.FetchTarget{{
			Partition: q.Partition.ID, Strategy: q.Strategy, MaxBytes: q.MaxBytes, Incarnation: at.Incarnation, OwnerGeneration: at.OwnerGeneration,
		}},
	}}, nil
}

// Start begins a fetch without waiting for it, and is called like a method of c. Unless it fails, to gets the outcome, after which out
// holds the result and must be released. cancel may be called at any time, from any goroutine.
func (s *Fetches) Start(c *Conn, q FetchRequest, out *Fetched, to Answer) (cancel func(), err error) {
	bound, err := c.session()
	if err != nil {
		return nil, err
	}
	f := newFetch(c, bound, q, out, to)
	if q.Ctx != nil {
		f.to = watchedAnswer{to, context.AfterFunc(q.Ctx, f.cancel)}
	}
	s.mu.Lock()
	s.active[c] = append(s.active[c], f)
	s.mu.Unlock()
	if !c.b.spawn(func() { c.Detached.guarded(f.run) }) {
		s.remove(f)
		return nil, wire.ErrTransientNotAccepted
	}
	return f.cancel, nil
}

// watchedAnswer stops watching a fetch's context, which may outlive any number of fetches.
type watchedAnswer struct {
	to   Answer
	stop func() bool
}

// Done implements Answer.
func (a watchedAnswer) Done(o Outcome) {
	a.stop()
	a.to.Done(o)
}

// Cancel ends the fetches of c that have a number. It ignores unknown numbers, and a client and session other than those of the fetch.
func (s *Fetches) Cancel(c *Conn, client wire.U128, session, number uint64) {
	for _, f := range s.of(c) {
		if f.q.Number == number && f.bound.client == client && f.bound.session == session {
			f.cancel()
		}
	}
}

// release keeps the fetches of c from waiting any longer.
func (s *Fetches) release(c *Conn) {
	for _, f := range s.of(c) {
		f.released.Store(true)
	}
}

func (s *Fetches) of(c *Conn) []*fetch {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.active[c])
}

// admitWait counts a fetch that is about to wait, once. It returns false if a limit is reached.
func (s *Fetches) admitWait(f *fetch) bool {
	if f.counted {
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.waiting >= s.limits.MaxWaiting || s.bySession[f.bound.client] >= s.limits.MaxWaitingSession {
		return false
	}
	if limit := f.q.MaxWaiting; limit > 0 && countFunc(s.active[f.conn], func(other *fetch) bool { return other.counted }) >= limit {
		return false
	}
	s.waiting++
	s.bySession[f.bound.client]++
	f.counted = true
	return true
}

func countFunc[T any](list []T, match func(T) bool) (n int) {
	for _, v := range list {
		if match(v) {
			n++
		}
	}
	return n
}

// remove unregisters a fetch, unless that has already happened.
func (s *Fetches) remove(f *fetch) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c, client := f.conn, f.bound.client
	if s.active[c] = slices.DeleteFunc(s.active[c], func(other *fetch) bool { return other == f }); len(s.active[c]) == 0 {
		delete(s.active, c)
	}
	if f.counted {
		f.counted = false
		s.waiting--
		if s.bySession[client]--; s.bySession[client] == 0 {
			delete(s.bySession, client)
		}
	}
}

// acquire waits until a read of n bytes may begin; the caller returns them to s.inFlight. It holds nothing while it waits for the client's
// own budget, so a client that does not read its replies cannot stall the others.
func (s *Fetches) acquire(ctx context.Context, budget *store.Budget, n int64) bool {
	for budget.Await(ctx) && s.inFlight.TakeWhenFree(n, ctx.Done()) {
		if !budget.Exhausted() {
			return true
		}
		s.inFlight.Give(n)
	}
	return false
}
