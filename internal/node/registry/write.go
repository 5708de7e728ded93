package registry

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/protocol/kafkarecord"
	"github.com/whippetmq/whippet/internal/state/schemas"
	"github.com/whippetmq/whippet/wire"
)

const (
	// openTransactionWait is how long a writer waits for another's transaction before it fences that.
	openTransactionWait = 2 * time.Second

	minBackoff = 5 * time.Millisecond
	maxBackoff = 250 * time.Millisecond
)

var errOpenTransaction = errors.New("it has an open transaction: see whippet transaction list")

// writer carries out one change.
type writer[T any] struct {
	change[T]

	s      *Service
	caller *broker.Access
	conn   *broker.Conn
	named  string // the subject of the request, which may be an alias of the change's

	// The latest plan, and what it was made for.
	view    *view
	log     schemas.Log
	result  T
	records []schemas.Record

	sent *T // the result of the last attempt that has committed, or may have
}

func write[T any](ctx context.Context, s *Service, a *broker.Access, c change[T]) (none T, _ error) {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	if err := c.authorize(a); err != nil {
		return none, err
	}
	w := &writer[T]{change: c, s: s, caller: a, named: c.subject}
	err := w.run(ctx)
	switch {
	case err == nil:
		if w.sent != nil {
			w.audit(a, w.result, nil)
		}
		return w.result, nil
	case w.sent != nil:
		w.audit(a, *w.sent, wire.ErrTransientNotCommitted)
		return none, schemas.Errorf(schemas.TimedOut, "the outcome of the change is unknown: %v", err)
	case schemas.CodeOf(err) == 0:
		return none, schemas.Errorf(schemas.TimedOut, "the change timed out, and was not stored: %v", err)
	}
	return none, err
}

func (w *writer[T]) run(ctx context.Context) error {
	// A request that is refused, or that changes nothing, neither waits for other writers nor fences them.
	v, err := w.s.await(ctx, func(*view) error { return nil })
	if err == nil {
		err = w.replan(ctx, v)
	}
	if err != nil || len(w.records) == 0 {
		return err
	}
	if w.s.writing.Acquire(ctx, 1) != nil {
		return errors.New("earlier changes are still waiting")
	}
	defer w.s.writing.Release(1)
	if w.conn, err = w.s.connect(ctx); err != nil {
		return err
	}
	for backoff := minBackoff; ; backoff *= 2 {
		began := time.Now()
		err := w.attempt(ctx)
		// The writer that has fenced this one needs about as long for its own attempt.
		backoff = min(max(backoff, time.Since(began)), maxBackoff)
		if err == nil || schemas.CodeOf(err) != 0 || !clock.Sleep(ctx, backoff+rand.N(2*backoff)) {
			return err
		}
	}
}

// replan plans the change for a view, and checks that the topic accepts its records.
func (w *writer[T]) replan(ctx context.Context, v *view) error {
	if w.view == nil || w.view.State != v.State {
		w.view, w.log = nil, v.log(w.s.cfg.Broker.Now())
		err := w.s.Compile(ctx, func(ctx context.Context) (err error) {
			if w.sent != nil && w.isStored != nil && w.isStored(v.State, *w.sent) {
				w.result = *w.sent
				w.records = nil
				return nil
			}
			w.result, w.records, err = w.plan(ctx, v.State, w.log)
			return err
		})
		switch {
		case w.sent != nil && schemas.CodeOf(err).Status() == schemas.SubjectNotFound.Status(): // the earlier attempt has deleted it
			w.result, w.records = *w.sent, nil
		case schemas.CodeOf(err) == schemas.Incompatible: // so no earlier attempt has registered it
			w.sent = nil
			return err
		case err != nil:
			return err
		}
	}
	w.view = v
	if len(w.records) == 0 {
		return nil
	}
	return cmp.Or(w.followAlias(v.State), v.checkWritable())
}

// followAlias directs the authorization and the audit to the subject that the plan changes.
func (w *writer[T]) followAlias(state *schemas.State) error {
	subject := state.Aliased(w.named)
	if !w.followsAlias || subject == w.subject {
		return nil
	}
	w.subject = subject
	return w.authorize(w.caller)
}

// attempt plans after it has fenced all earlier writers, and a later writer fences it in turn. So if it commits, its plan has seen every
// earlier commit.
func (w *writer[T]) attempt(ctx context.Context) error {
	if err := w.prepare(ctx); err != nil {
		return err
	}
	producer, err := w.fence(ctx)
	if err != nil {
		return fmt.Errorf("fence other writers: %w", err)
	}
	v, err := w.readToEnd(ctx)
	if err != nil {
		return err
	}
	if err := w.replan(ctx, v); err != nil || len(w.records) == 0 {
		return err
	}
	if v.topic == nil {
		return errTopicReplaced
	}
	if err := cmp.Or(ctx.Err(), w.authorize(w.caller)); err != nil {
		return err
	}
	if err := w.commit(ctx, producer); err != nil {
		return err
	}
	after, err := w.s.await(ctx, func(after *view) error {
		if after.topicID == v.topicID && after.Commits() == v.Commits() {
			return errOpenTransaction
		}
		return nil
	})
	if err == nil && after.topicID != v.topicID {
		return errTopicReplaced
	}
	return err
}

// prepare makes the checks and changes that precede the fence.
func (w *writer[T]) prepare(ctx context.Context) error {
	v := w.s.view.Load()
	if err := v.checkWritable(); err != nil {
		return err
	}
	if err := v.checkAlone(w.conn); err != nil {
		return err
	}
	if err := v.checkTakenOver(); err != nil && !w.takesOver {
		return err
	}
	switch {
	case v.topic == nil:
		return w.s.asRoot(ctx, w.s.createTopic)
	case v.Commits() == 0, v.Moved(v.topicID): // adopted or copied, perhaps without ACLs
		return w.s.asRoot(ctx, w.s.protect)
	}
	return nil
}

// fence returns once the transactions of all earlier writers have ended.
func (w *writer[T]) fence(ctx context.Context) (wire.TransactionProducer, error) {
	reply, err := transact[*wire.TransactorReply](ctx, w.s, w.conn, &wire.InitTransactor{ID: transactionalID})
	if err != nil {
		return wire.TransactionProducer{}, err
	}
	return reply.Producer, reply.Refusal.Err()
}

// readToEnd returns a view in which no open transaction hides a record from before the call.
func (w *writer[T]) readToEnd(ctx context.Context) (*view, error) {
	ctx, cancel := context.WithTimeout(ctx, openTransactionWait)
	defer cancel()
	var first *view
	return w.s.await(ctx, func(v *view) error {
		if first = cmp.Or(first, v); v.bounds.Stable < first.bounds.Next {
			return errOpenTransaction
		}
		return nil
	})
}

// commit writes the planned records and a marker in one batch, which no copy of the log splits.
func (w *writer[T]) commit(ctx context.Context, producer wire.TransactionProducer) error {
	var messages []wire.Message
	for _, r := range append(slices.Clip(w.records), w.view.Marker(w.log, w.records)) {
		payload, headers := kafkarecord.Encode(r.Key, r.Value, nil)
		messages = append(messages, wire.Message{OriginTimestamp: uint64(w.log.Now.UnixMicro()), Payload: payload, HeadersBytes: headers})
	}
	batch, err := wire.BuildBatch(nil, messages)
	if err != nil {
		return schemas.Errorf(schemas.StoreFailed, "cannot encode the change: %v", err)
	}
	t := w.view.topic
	result, err := transact[*wire.TransactionResult](ctx, w.s, w.conn, &wire.CommitTransaction{
		ID: transactionalID, Producer: producer,
		Sends: []wire.TransactionSend{{Stream: wire.ID(t.Stream), Topic: wire.ID(t.ID), Partitioning: wire.PartitionID(0), Batch: batch}},
	})
	if err != nil && !errors.Is(err, wire.ErrTransientNotAccepted) {
		result, err = transact[*wire.TransactionResult](ctx, w.s, w.conn, &wire.ResolveTransaction{ID: transactionalID, Producer: producer})
		if err != nil || result.Outcome != wire.OutcomeAborted {
			w.sent = new(w.result)
		}
	}
	switch {
	case err != nil:
		return fmt.Errorf("commit: %w", err)
	case result.Outcome == wire.OutcomeCommitted:
		w.sent = new(w.result)
		return nil
	case result.Outcome == wire.OutcomeAborted && result.Refusal.Code != wire.ErrTransientNotAccepted:
		return schemas.Errorf(schemas.StoreFailed, "cannot write to topic %s: %s", Topic, result.Refusal.Reason)
	}
	return fmt.Errorf("commit: %s", result.Refusal.Reason)
}

// transact waits for a command of a transactor until ctx ends. The command has longer deadlines of its own, and the next writer fences it.
func transact[R wire.Reply](ctx context.Context, s *Service, conn *broker.Conn, q wire.Request) (none R, _ error) {
	run, err := conn.Transaction(q)
	if err := cmp.Or(ctx.Err(), err); err != nil {
		return none, err
	}
	var reply wire.Reply
	done := make(chan struct{})
	s.tasks.Go(func() {
		defer close(done)
		reply, err = run()
	})
	select {
	case <-ctx.Done():
		return none, ctx.Err()
	case <-done:
		result, _ := reply.(R)
		return result, err
	}
}
