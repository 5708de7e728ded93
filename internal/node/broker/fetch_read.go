package broker

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"sync"

	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/wire"
)

var polledPool = sync.Pool{New: func() any { return new(Polled) }}

func releasePolled(p *Polled) {
	p.Release()
	polledPool.Put(p)
}

// fairShares divides total among demands: those below an equal share are met, and the others share the rest equally. Remainders go to
// the earlier ones.
func fairShares(total uint32, demands []uint64) []uint32 {
	order := make([]int, len(demands))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(i, j int) int { return cmp.Compare(demands[i], demands[j]) })
	shares := make([]uint32, len(demands))
	for len(order) > 0 && demands[order[0]] <= uint64(total)/uint64(len(order)) {
		shares[order[0]] = uint32(demands[order[0]])
		total, order = total-shares[order[0]], order[1:]
	}
	slices.Sort(order)
	for n, i := range order {
		if shares[i] = total / uint32(len(order)); uint32(n) < total%uint32(len(order)) {
			shares[i]++
		}
	}
	return shares
}

// fetchReader is the part of a round that reads messages and commits offsets.
type fetchReader struct {
	*fetch

	from      store.Origin
	countLeft uint32
	bytesLeft int
	commits   []pendingCommit
}

// pendingCommit is an auto-commit in flight. The target's records are delivered only if it succeeds.
type pendingCommit struct {
	target *fetchTarget
	done   commitResult
}

type commitResult chan error

// Done implements Answer.
func (r commitResult) Done(o Outcome) { r <- o.Err }

// read fills the sections. Partitions with a backlog get fair shares of the count and the bytes, and a random one goes first, so that none
// starves when the limits are too small for all.
func (f *fetch) read(ctx context.Context, from store.Origin) {
	r := fetchReader{fetch: f, from: from, countLeft: f.q.Count, bytesLeft: f.maxBytes}
	if !f.conn.b.fetches.acquire(ctx, f.conn.budget, int64(f.maxBytes)) {
		for i := range f.targets {
			if t := &f.targets[i]; t.section.Status == 0 {
				t.fail(wire.ErrTransientNotAccepted)
			}
		}
		return
	}
	r.readTargets(ctx)
	r.awaitCommits()
}

// readTargets returns the bytes that its caller has acquired, even if it panics.
func (r *fetchReader) readTargets(ctx context.Context) {
	f, targets := r.fetch, r.readable()
	defer f.conn.b.fetches.inFlight.Give(int64(f.maxBytes))
	if n := len(targets); n > 1 {
		first := rand.IntN(n)
		targets = slices.Concat(targets[first:], targets[:first])
	}
	demands := make([]uint64, len(targets))
	for i, t := range targets {
		demands[i] = t.backlog.Count()
	}
	reserved, shares := uint32(0), fairShares(f.q.Count, demands)
	for _, share := range shares {
		reserved += share
	}
	for i, t := range targets {
		reserved -= shares[i]
		r.readTarget(ctx, t, r.countLeft-reserved, r.bytesLeft/(len(targets)-i)) // with what earlier ones have left unused
	}
	for i := range f.targets {
		// A read that does not wait must see the client's own writes, and only a read confirms where a committed offset is.
		if t := &f.targets[i]; t.section.Status == 0 && t.backlog.Count() == 0 && (f.q.MaxWait == 0 || !t.known) {
			r.readTarget(ctx, t, r.countLeft, r.bytesLeft)
		}
	}
}

// readTarget polls one partition, on its primary if necessary.
func (r *fetchReader) readTarget(ctx context.Context, t *fetchTarget, count uint32, bytes int) {
	c, first := r.conn, r.countLeft == r.q.Count
	switch {
	case count == 0, r.bytesLeft <= 0, r.canceled.Load():
		return
	case !first && (ctx.Err() != nil || c.budget.Exhausted()): // only this reply can free the budget
		return
	case r.q.AutoCommit && ctx.Err() != nil:
		t.fail(wire.ErrTransientNotAccepted)
		return
	}
	q := store.Poll{
		Consumer: t.consumer, Origin: r.from, MaxBytes: max(1, min(bytes, int(t.MaxBytes))), Budget: c.budget, Strict: true,
		Submit: store.Submit{Inline: true},
		Request: wire.PollMessages{
			Consumer: r.q.Consumer, Stream: r.q.Stream, Topic: r.q.Topic, Partition: wire.SomePartition(t.Partition), Strategy: t.Strategy,
			Count: count, AutoCommit: r.q.AutoCommit,
		},
	}
	q.OwnerGeneration = t.section.OwnerGeneration
	if !first { // only the first message of a reply may exceed the limits
		q.MaxFirst = min(r.bytesLeft, int(t.MaxBytes))
	}
	var done commitResult
	if r.q.AutoCommit {
		done = make(commitResult, 1)
		q.To = done
	}
	out := polledPool.Get().(*Polled)
	later, err := c.b.cfg.Router.Poll(ctx, &q, c.forwarding() || q.ReadOnly(), out)
	switch {
	case err == wire.ErrInvalidSizeBytes && q.MaxFirst < int(t.MaxBytes): // it may fit into the next reply
	case err != nil:
		t.fail(err)
	case out.PartitionID == wire.PollResync: // the previous owner has not finished, or this node's metadata is about to change
		t.fail(wire.ErrTransientNotAccepted)
	case out.Count == 0:
		r.confirmStart(ctx, t, out.CurrentOffset)
	default:
		s := &t.section
		s.CurrentOffset, s.Count, s.NextOffset, s.Bytes = out.CurrentOffset, out.Count, out.Last+1, uint32(out.Bytes)
		t.records, t.known = out, true
		r.countLeft, r.bytesLeft = r.countLeft-out.Count, r.bytesLeft-out.Bytes
		if later {
			r.commits = append(r.commits, pendingCommit{t, done})
		}
		return
	}
	releasePolled(out)
}

// confirmStart completes the section of a read that found nothing. It stays unknown if the committed offset cannot be confirmed.
func (r *fetchReader) confirmStart(ctx context.Context, t *fetchTarget, current uint64) {
	t.section.CurrentOffset = current
	part := t.consumer.Part
	if t.known || !part.Serves() || part.Follows() && !part.Sync(ctx) || !part.Follows() && !part.Leadership().Ready {
		return
	}
	if backlog, err := t.consumer.Backlog(ctx, t.Strategy, r.q.Count, r.conn.budget); err == nil {
		t.section.NextOffset, t.known = backlog.Start, true
	}
}

// awaitCommits waits for the auto-commits, which run concurrently. One that outlasts the client's timeout has an unknown outcome.
func (r *fetchReader) awaitCommits() {
	if len(r.commits) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(r.conn.b.ctx, min(r.timeLeft(replyMargin), commitWait))
	defer cancel()
	for _, c := range r.commits {
		var err error
		select {
		case err = <-c.done:
		case <-ctx.Done():
			if err = wire.ErrTransientNotCommitted; len(c.done) > 0 {
				err = <-c.done
			}
		}
		if err != nil {
			c.target.fail(err)
		}
	}
}
