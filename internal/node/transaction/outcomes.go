package transaction

import (
	"context"
	"sync"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/internal/state/coordinator"
)

// Markers reach every participant unless a log has lost acknowledged entries, as after a power failure with write.caching. A
// participant therefore asks about the transactions that stay open, and ends those that the coordinator has decided or forgotten.
var outcomesCall = route.CoordinatorCall[[]txn.Number, []txn.Outcome]{
	Code: cluster.CodeOutcome, Effect: command.Read, Request: route.FixedList[txn.Number], Reply: route.FixedList[txn.Outcome],
}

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

func (s *Service) outcomeLoop() {
	tick := time.NewTicker(outcomeInterval)
	defer tick.Stop()
	var atLastTick map[openTransaction]bool
	for {
		var due []openTransaction
		select {
		case <-s.tasks.Context().Done():
			return
		case <-tick.C:
			open := s.openTransactions()
			for t, superseded := range open {
				if _, old := atLastTick[t]; old || superseded {
					due = append(due, t)
				}
			}
			atLastTick = open
		case <-s.cfg.Store.Superseded():
			for t, superseded := range s.openTransactions() {
				if superseded {
					due = append(due, t)
				}
			}
		}
		s.resolveOutcomes(due)
		clock.Sleep(s.tasks.Context(), outcomePause)
	}
}

// openTransactions returns [txn.Open.Superseded] for each.
func (s *Service) openTransactions() map[openTransaction]bool {
	open := map[openTransaction]bool{}
	for part, o := range s.cfg.Store.OpenTransactions() {
		open[openTransaction{ParticipantOf(part.Key), o.Producer, o.Number}] = o.Superseded
	}
	for index, mp := range s.cfg.Store.Catalog().Coordinators() {
		if local := s.cfg.Router.Coordinator(mp).Local(); local != nil && local.Running() {
			for _, o := range local.PendingTransactions() {
				open[openTransaction{txn.GroupCoordinator(index), o.Producer, o.Number}] = o.Superseded
			}
		}
	}
	return open
}

// resolveOutcomes makes one attempt, with one call per coordinator. What fails is due again later.
func (s *Service) resolveOutcomes(due []openTransaction) {
	ctx, cancel := context.WithTimeout(s.tasks.Context(), store.CommitWait)
	defer cancel()
	byCoordinator := map[int][]openTransaction{}
	for _, t := range due {
		byCoordinator[t.number.Coordinator()] = append(byCoordinator[t.number.Coordinator()], t)
	}
	var wg sync.WaitGroup
	for index, batch := range byCoordinator {
		wg.Go(func() {
			for i, outcome := range s.askOutcomes(ctx, index, batch) {
				s.applyOutcome(ctx, batch[i], outcome)
			}
		})
	}
	wg.Wait()
}

// askOutcomes returns an outcome for each transaction, or none.
func (s *Service) askOutcomes(ctx context.Context, index int, batch []openTransaction) []txn.Outcome {
	numbers := make([]txn.Number, len(batch))
	for i, t := range batch {
		numbers[i] = t.number
	}
	outcomes, err := outcomesCall.Call(ctx, s.cfg.Router.CoordinatorAt(index), numbers)
	if err != nil || len(outcomes) != len(batch) {
		return nil
	}
	return outcomes
}

func (s *Service) applyOutcome(ctx context.Context, t openTransaction, outcome txn.Outcome) {
	if outcome != txn.Committed && outcome != txn.Aborted && outcome != txn.Forgotten {
		return
	}
	m := txn.Marker{Producer: t.producer, Number: t.number, Commit: outcome == txn.Committed}
	s.endTransaction(ctx, t.participant, m, func(ended bool, _ error) {
		// Without lost entries, the real marker has arrived before the coordinator forgets a number, and this one ends nothing.
		if !ended || outcome != txn.Forgotten {
			return
		}
		s.lostAborts.Add(1)
		s.lostAbortLog.Log(s.cfg.Logger.Error,
			"aborted a transaction that its coordinator no longer knows: log entries were lost, and it may be committed elsewhere",
			participantLabels(t.participant, "producer_id", t.producer.ID)...)
	})
}

func serveOutcomes(ctx context.Context, c *store.Coordinator, numbers []txn.Number) (outcomes []txn.Outcome, _ error) {
	err := c.Do(ctx, func(l *coordinator.Leader) {
		for _, n := range numbers {
			outcomes = append(outcomes, l.Outcome(n))
		}
	})
	return outcomes, route.ErrorOf(coordinator.Code(err))
}
