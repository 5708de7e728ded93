package route

import (
	"context"
	"sync"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/internal/state/coordinator"
	"github.com/whippetmq/whippet/wire"
)

// Markers reach every participant unless a log has lost acknowledged entries, as after a power failure with replicated durability. A
// participant therefore asks about the transactions that stay open, and ends those that the coordinator has decided or forgotten.
//
//	request of cluster.CodeOutcome: a txn.Number for each transaction
//	reply:                          a txn.Outcome for each
const (
	// outcomeInterval is how long a transaction must have been open, at least, and how often it is asked about.
	outcomeInterval = 10 * time.Second
	// outcomePause limits the rate of the checks that superseded transactions cause.
	outcomePause = 100 * time.Millisecond
)

// openTransaction is a transaction in a participant that this node leads.
type openTransaction struct {
	participant txn.Participant
	producer    txn.Producer
	number      txn.Number
}

func (r *Router) outcomeLoop() {
	tick := time.NewTicker(outcomeInterval)
	defer tick.Stop()
	var atLastTick map[openTransaction]bool
	for {
		var due []openTransaction
		select {
		case <-r.ctx.Done():
			return
		case <-tick.C:
			open := r.openTransactions()
			for t, superseded := range open {
				if _, old := atLastTick[t]; old || superseded {
					due = append(due, t)
				}
			}
			atLastTick = open
		case <-r.cfg.Store.Superseded():
			for t, superseded := range r.openTransactions() {
				if superseded {
					due = append(due, t)
				}
			}
		}
		r.resolveOutcomes(due)
		clock.Sleep(r.ctx, outcomePause)
	}
}

// openTransactions returns [txn.Open.Superseded] for each.
func (r *Router) openTransactions() map[openTransaction]bool {
	open := map[openTransaction]bool{}
	for part, o := range r.cfg.Store.OpenTransactions() {
		open[openTransaction{ParticipantOf(part.Key), o.Producer, o.Number}] = o.Superseded
	}
	for index, mp := range r.cfg.Store.Catalog().Coordinators() {
		if local := r.Coordinator(mp).Local(); local != nil && local.Running() {
			for _, o := range local.PendingTransactions() {
				open[openTransaction{txn.GroupCoordinator(index), o.Producer, o.Number}] = o.Superseded
			}
		}
	}
	return open
}

// resolveOutcomes makes one attempt, with one call per coordinator. What fails is due again later.
func (r *Router) resolveOutcomes(due []openTransaction) {
	ctx, cancel := context.WithTimeout(r.ctx, store.CommitWait)
	defer cancel()
	byCoordinator := map[int][]openTransaction{}
	for _, t := range due {
		byCoordinator[t.number.Coordinator()] = append(byCoordinator[t.number.Coordinator()], t)
	}
	var wg sync.WaitGroup
	for index, batch := range byCoordinator {
		wg.Go(func() {
			for i, outcome := range r.askOutcomes(ctx, index, batch) {
				r.applyOutcome(ctx, batch[i], outcome)
			}
		})
	}
	wg.Wait()
}

// askOutcomes returns an outcome for each transaction, or none.
func (r *Router) askOutcomes(ctx context.Context, index int, batch []openTransaction) []txn.Outcome {
	c := r.CoordinatorAt(index)
	if c == nil {
		return nil
	}
	var body []byte
	for _, t := range batch {
		body = le.AppendUint64(body, uint64(t.number))
	}
	payload, code := c.call(ctx, cluster.CodeOutcome, body, serveOutcomes)
	if code != 0 || len(payload) != len(batch) {
		return nil
	}
	return decodeAll[txn.Outcome](&decoder{rest: payload})
}

func (r *Router) applyOutcome(ctx context.Context, t openTransaction, outcome txn.Outcome) {
	if outcome != txn.Committed && outcome != txn.Aborted && outcome != txn.Forgotten {
		return
	}
	m := txn.Marker{Producer: t.producer, Number: t.number, Commit: outcome == txn.Committed, Durable: true}
	r.endTransaction(ctx, t.participant, m, func(ended bool, _ error) {
		// Without lost entries, the real marker has arrived before the coordinator forgets a number, and this one ends nothing.
		if !ended || outcome != txn.Forgotten {
			return
		}
		r.Counters.LostAborts.Add(1)
		r.lostAbortLog.Log(r.cfg.Logger.Error,
			"aborted a transaction that its coordinator no longer knows: log entries were lost, and it may be committed elsewhere",
			participantLabels(t.participant, "producer_id", t.producer.ID)...)
	})
}

func serveOutcomes(ctx context.Context, c *store.Coordinator, body []byte) (payload []byte, _ wire.ErrorCode) {
	d := decoder{rest: body}
	numbers := decodeAll[txn.Number](&d)
	if d.err != nil {
		return nil, wire.ErrInvalidCommand
	}
	err := c.Do(ctx, func(l *coordinator.Leader) {
		for _, n := range numbers {
			payload = append(payload, byte(l.Outcome(n)))
		}
	})
	return payload, coordinator.Code(err)
}
