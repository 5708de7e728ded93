package store

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/wire"
)

// A request of a hundred bytes can ask for a whole frame, and its client need not read the reply. These limits bound that memory.
const (
	// ShortPoll is the size of a poll once half of the node's account is in use. With the read-ahead it takes 1 MiB.
	ShortPoll = 1<<20 - 64<<10
	// MaxUnwritten is how much one client may hold when its next poll begins.
	MaxUnwritten = 16 << 20
)

// Budget limits the memory of one client's poll results that have not been released. It draws on the node's account.
type Budget struct {
	account   *memory.Account
	wait      time.Duration
	held      atomic.Int64
	delivered func(messages uint32, bytes int)
}

// NewBudget returns the budget of one client. delivered, if set, is told the size of each result.
func (s *Store) NewBudget(delivered func(messages uint32, bytes int)) *Budget {
	return &Budget{account: &s.cfg.Memory[memory.Polls], wait: s.cfg.BudgetWait, delivered: delivered}
}

func (b *Budget) add(n int64) {
	b.held.Add(n)
	b.account.Adjust(n)
}

func (b *Budget) busyError() error {
	return fmt.Errorf("%w: %w", wire.ErrTransientNotAccepted, b.account.Busy())
}

// Exhausted reports whether the client's next read would have to wait for it to read its replies.
func (b *Budget) Exhausted() bool { return b.held.Load() >= MaxUnwritten }

// Scarce reports whether a read may have to wait for the node's account. That begins at half of it, since other reads reserve concurrently.
func (b *Budget) Scarce() bool { return b.account.Used() > b.account.Size/2 }

// Await waits until the budget is not exhausted. It returns false if ctx ends first.
func (b *Budget) Await(ctx context.Context) bool {
	return b.account.Wait(ctx.Done(), func() bool { return !b.Exhausted() })
}

// Reservation is memory for one read. It ends with Charge or Cancel.
type Reservation struct {
	Bytes  int
	budget *Budget
}

// Reserve reserves at most limit bytes. While the client holds MaxUnwritten, it waits for the client to read (backpressure).
func (b *Budget) Reserve(ctx context.Context, limit int) (Reservation, error) {
	res := Reservation{budget: b}
	if limit == 0 || !b.Await(ctx) {
		return res, b.busyError()
	}
	res.Bytes = limit
	b.held.Add(int64(limit))
	if b.account.Add(int64(limit)) <= b.account.Size/2 {
		return res, nil
	}
	err := res.resize(ctx, min(limit, ShortPoll))
	return res, err
}

// Hold charges memory that is in use already, so it does not wait.
func (b *Budget) Hold(bytes int) *Reservation {
	b.add(int64(bytes))
	return &Reservation{bytes, b}
}

// resize waits for n bytes. It releases the reservation first: readers that each held a part of what they need would deadlock.
func (r *Reservation) resize(ctx context.Context, n int) error {
	r.Cancel()
	ctx, cancel := context.WithTimeout(ctx, r.budget.wait)
	defer cancel()
	if !r.budget.account.TakeWhenFree(int64(n), ctx.Done()) {
		return r.budget.busyError()
	}
	r.Bytes = n
	r.budget.held.Add(int64(n))
	return nil
}

// Cancel releases the reservation.
func (r *Reservation) Cancel() {
	r.budget.add(-int64(r.Bytes))
	r.Bytes = 0
}

// Charge replaces the reservation by the size of out, which holds that memory until its Release. Compressed batches count with their plain
// length, because the buffers that they are in can be that large.
func (r *Reservation) Charge(out *Polled, delivered bool) {
	out.budget, out.charged = r.budget, int64(out.Bytes+out.Saved)
	r.budget.add(out.charged - int64(r.Bytes))
	if delivered && r.budget.delivered != nil {
		r.budget.delivered(out.Count, out.Bytes)
	}
}

// ExemptAfter keeps a reservation that waits for another node from delaying the client's other reads for more than d. After that it counts
// only against the node's account. end must be called before Charge or Cancel.
func (r *Reservation) ExemptAfter(d time.Duration) (end func()) {
	b, n := r.budget, int64(r.Bytes)
	timer := time.AfterFunc(d, func() {
		b.held.Add(-n)
		b.account.Wake()
	})
	return func() {
		if !timer.Stop() {
			b.held.Add(n)
		}
	}
}
