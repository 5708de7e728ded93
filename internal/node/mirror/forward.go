package mirror

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/base/task"
	"github.com/whippetmq/whippet/internal/node/mirror/source"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/protocol/recordbatch"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/topicconfig"
	"github.com/whippetmq/whippet/wire"
)

const (
	// maxForwards bounds the unacknowledged batches of a partition. Further ones are refused with a retriable error.
	maxForwards = 1024
	// maxProduceBytes ends a request to the source after the batch that reaches it.
	maxProduceBytes = 4 << 20
)

// forward is a producer's batch on its way to the source and back.
type forward struct {
	c      *copier
	batch  recordbatch.Batch
	via    *forwarder
	begins bool // no earlier batch of its producer can be outstanding
	answer store.Answer
	// unchecked means that it must wait for checkTransactions.
	unchecked bool
	separate  bool // it must not be merged
	arrived   time.Time

	stored     span // at the source
	appendTime uint64

	// An offset that was fetched before the batch was sent means a duplicate, or a source that has been truncated since. Produce carries no
	// leader epoch, so only a later fetch of the session can tell which.
	afterFetch uint64 // that fetch, see session.planned; 0 = none is needed
}

// release frees the batch, once the source has it or never will.
func (f *forward) release() {
	if f.batch != nil {
		f.c.Router.Release(len(f.batch))
		f.via.queued, f.batch = f.via.queued-len(f.batch), nil
	}
}

func (f *forward) finish(err error) {
	f.release()
	f.answer.Done(store.Outcome{Err: err, Timestamp: f.appendTime, Sent: wire.SendConfirmation{BaseOffset: f.stored.first}})
}

// refusal returns a retriable error for a batch that was not stored.
func (f *forward) refusal(why any) error {
	return command.Refusef(command.ErrMirrorTopic, "the topic belongs to mirror %s: %v", f.c.name, why)
}

// Forward sends a checked batch for a read-only topic to the source, in the order of the calls. It does not wait, and does not keep batch.
// resumes is [store.Submit.Resumes]. Unless it returns an error, to gets the outcome, whose timestamp is the source's append time or 0.
func (s *Service) Forward(t *metadata.Topic, part *store.Partition, batch recordbatch.Batch, resumes bool, to store.Answer) error {
	m := s.running(t.Mirror.Mirror)
	if m == nil || !part.Running() || !part.Leadership().Ready {
		return wire.ErrTransientNotAccepted
	}
	c := m.copier
	f := &forward{c: c, batch: slices.Clone(batch), begins: resumes || batch.ProducerID() < 0 || batch.BaseSequence() == 0, answer: to}
	c.mu.Lock()
	defer c.mu.Unlock()
	pc := c.copies[part.Group()]
	if why := whyNotForwarded(c.settings, pc, batch); why != "" {
		return f.refusal(why)
	}
	if !c.budget.mayForward(pc.session.fetcher.forwarder.queued) || !c.Router.Hold(len(batch)) {
		return f.refusal("too many writes are waiting for the source")
	}
	pc.session.fetcher.forwarder.enqueue(pc.session, f)
	return nil
}

// whyNotForwarded returns "" if a partition, which may be nil, can forward a batch.
func whyNotForwarded(m *metadata.Mirror, pc *partitionCopy, batch recordbatch.Batch) string {
	switch {
	case !m.Forward:
		return "it is read-only until it is promoted"
	case batch.Transactional():
		return "transactions must wait until it is promoted"
	case m.Paused:
		return "the mirror is paused"
	case pc != nil && pc.topic.Mirror.State != wire.MirrorMirroring:
		return "it is " + string(pc.topic.Mirror.State)
	case pc == nil || pc.session == nil || pc.session.phase != fetching:
		return "the partition is not connected to the source"
	case pc.session.transactions.delayWrites(time.Now()):
		return behindTransaction
	case time.Since(pc.synced) > maxLag:
		return "the partition has not caught up with the source"
	case len(pc.session.unsent)+len(pc.session.uncopied) >= maxForwards:
		return "too many writes are waiting for the source"
	}
	return ""
}

// forwarder sends writes to one broker of the source. It has one request in flight, with a shipment for each partition.
type forwarder struct {
	c      *copier
	broker source.Broker
	wake   chan struct{} // capacity 1

	ready  map[*session]struct{} // those that may have unsent batches; guarded by c.mu, as is queued
	queued int                   // bytes that are unsent or in flight
}

func (w *forwarder) enqueue(s *session, f *forward) {
	s.unsent, w.ready[s] = append(s.unsent, f), struct{}{}
	f.via, f.unchecked, f.arrived, w.queued = w, f.batch.ProducerID() < 0, time.Now(), w.queued+len(f.batch)
	task.Signal(w.wake)
}

func (w *forwarder) run(ctx context.Context) {
	for await(ctx, w.wake) {
		for unchecked, busy := w.takeUnchecked(); busy; unchecked, busy = w.takeUnchecked() {
			w.checkTransactions(ctx, unchecked)
			if sent := w.nextShipments(); len(sent) > 0 {
				w.produce(ctx, sent)
			}
		}
	}
}

// takeUnchecked returns the sessions whose next batch waits for a check, which then covers all their batches. busy is false if no session
// has a batch.
func (w *forwarder) takeUnchecked() (sessions []*session, busy bool) {
	w.c.mu.Lock()
	defer w.c.mu.Unlock()
	for s := range w.ready {
		if len(s.unsent) > 0 && s.unsent[0].unchecked {
			sessions = append(sessions, s)
			for _, f := range s.unsent {
				f.unchecked = false
			}
		}
	}
	return sessions, len(w.ready) > 0
}

// checkTransactions looks for a transaction that has begun since the last fetch, which it does not wake. A batch behind it would time out,
// and the source would store the retry of a producer without idempotence again.
func (w *forwarder) checkTransactions(ctx context.Context, sessions []*session) {
	if len(sessions) == 0 {
		return
	}
	epochs := make(map[source.Partition]int32, len(sessions))
	for _, s := range sessions {
		epochs[s.copy.name] = s.epoch
	}
	listed, err := listEnds(ctx, w.broker, epochs)
	w.c.mu.Lock()
	defer w.c.mu.Unlock()
	for _, s := range sessions {
		if ends, known := listed[s.copy.name]; known {
			s.transactions.observe(ends, time.Now())
		} else {
			s.refuseUnsent(err)
		}
	}
}

func (w *forwarder) produce(ctx context.Context, sent map[*session]*shipment) {
	answers := map[responseKey]*kmsg.ProduceResponseTopicPartition{}
	resp, err := produceRequest(sent).RequestWith(ctx, w.broker)
	if err == nil { // otherwise the outcomes are unknown
		for _, t := range resp.Topics {
			for i := range t.Partitions {
				answers[responseKey{t.Topic, t.TopicID, t.Partitions[i].Partition}] = &t.Partitions[i]
			}
		}
	}
	w.complete(sent, answers, err == nil && resp.ThrottleMillis > 0)
}

// nextShipments returns the content of the next request.
func (w *forwarder) nextShipments() map[*session]*shipment {
	w.c.mu.Lock()
	defer w.c.mu.Unlock()
	sent, bytes := map[*session]*shipment{}, 0
	for s := range w.ready {
		f := takeUnsent(s)
		if f == nil {
			if len(s.unsent) == 0 {
				delete(w.ready, s)
			}
			continue
		}
		sent[s], s.copy.writers.inFlight = newShipment(s, f, topicconfig.BatchLimit(s.copy.topic, maxMergedBytes)), true
		if bytes += sent[s].size(); bytes >= maxProduceBytes {
			break
		}
	}
	return sent
}

// takeUnsent returns a session's next batch, or nil. Kafka accepts any first sequence number of a producer, and would then refuse the retry
// of an earlier batch. So a producer that the source may not know has to go back to its oldest batch.
func takeUnsent(s *session) *forward {
	for len(s.unsent) > 0 && !s.unsent[0].unchecked {
		f := s.unsent[0]
		switch s.unsent = s.unsent[1:]; {
		case s.transactions.delayWrites(time.Now()):
			f.finish(f.refusal(behindTransaction))
		case f.begins || s.copy.writers.knows(f.batch.ProducerID()):
			return f
		default:
			f.finish(command.ErrProducerUnknown)
		}
	}
	return nil
}

func (w *forwarder) complete(sent map[*session]*shipment, answers map[responseKey]*kmsg.ProduceResponseTopicPartition, throttled bool) {
	w.c.mu.Lock()
	defer w.c.mu.Unlock()
	for s, out := range sent {
		answer := findAnswer(answers, s)
		if answer != nil && s.copy.topic.Mirror.State == wire.MirrorMirroring { // a promotion may deny writes itself
			w.noteProblem(s.copy, answer.ErrorCode, throttled)
		}
		var stored span
		err := out.parts[0].outcomeOf(answer)
		if err == nil {
			stored = out.assignOffsets(answer)
			s.copy.writers.remember(out.parts[0].batch.ProducerID())
		}
		s.copy.writers.answered(stored, s.next, time.Now())
		if len(out.parts) > 1 && (errors.Is(err, recordbatch.ErrTooLarge) || errors.Is(err, recordbatch.ErrInvalid)) {
			w.resendSeparately(s, out)
			continue
		}
		for _, f := range out.parts {
			if err != nil {
				f.finish(err)
			} else {
				s.awaitCopy(f, out.fetchedTo)
			}
		}
		if s.phase != ended {
			s.observeApplied()
		}
	}
}

// resendSeparately keeps a batch that the source refuses for good from failing those that were merged with it. It requires c.mu.
func (w *forwarder) resendSeparately(s *session, out *shipment) {
	for _, f := range out.parts {
		f.separate = true
	}
	if s.unsent, w.ready[s] = append(out.parts, s.unsent...), struct{}{}; s.phase == ended {
		s.refuseUnsent(interrupted)
	}
}

// awaitCopy takes a batch that the source has stored. fetchedTo is where the session's fetches had arrived when it was sent.
func (s *session) awaitCopy(f *forward, fetchedTo uint64) {
	if s.copy.totals.forwardedBytes += uint64(len(f.batch)); s.phase == ended {
		f.finish(wire.ErrTransientNotCommitted)
		return
	}
	if f.release(); f.stored.first < fetchedTo {
		f.afterFetch = s.planned + 1
	}
	s.uncopied = append(s.uncopied, f)
}

// The problems of a partition whose producers retry in vain, or wait.
const (
	writeDenied = "the source denied the last forwarded write: the profile's user needs Write on the topic, " +
		"and before Kafka 2.8 IdempotentWrite on the cluster"
	writeThrottled    = "the source throttled the last forwarded write: raise the quota of the profile's user, which all producers share"
	writeBacklog      = "forwarded writes wait for more than 5 s for the source: raise the producers' linger.ms"
	behindTransaction = "a transaction is open at the source: later records are not copied, and writes are not forwarded, until it ends"
)

// noteProblem records whether an answer denies or throttles a write, and logs the first of a series of denials. It requires c.mu.
func (w *forwarder) noteProblem(pc *partitionCopy, code int16, throttled bool) {
	var problem string
	if code == kerr.TopicAuthorizationFailed.Code || code == kerr.ClusterAuthorizationFailed.Code {
		problem = writeDenied
	} else if throttled {
		problem = writeThrottled
	}
	if problem == writeDenied && pc.writers.problem != writeDenied {
		w.c.workers.Go(func() {
			w.c.Logger.Warn(writeDenied, "mirror", w.c.name, "topic", pc.name.Topic, "partition", pc.name.ID)
		})
	}
	pc.writers.problem = problem
}

// outcomeOf translates the source's answer, which may be nil. What concerns the mirror's own connection or permissions is retriable.
func (f *forward) outcomeOf(answer *kmsg.ProduceResponseTopicPartition) error {
	if answer == nil || answer.ErrorCode == 0 && answer.BaseOffset < 0 {
		return wire.ErrTransientNotCommitted
	}
	err := kerr.ErrorForCode(answer.ErrorCode)
	switch err {
	case nil:
		return nil
	case kerr.OutOfOrderSequenceNumber, kerr.UnknownProducerID:
		return command.ErrProducerSequence
	case kerr.InvalidProducerEpoch:
		return command.ErrProducerFenced
	case kerr.MessageTooLarge, kerr.RecordListTooLarge:
		return fmt.Errorf("%w: the source answers %v", recordbatch.ErrTooLarge, err)
	case kerr.InvalidRecord, kerr.InvalidTimestamp, kerr.CorruptMessage, kerr.UnsupportedCompressionType:
		return fmt.Errorf("%w: the source answers %v", recordbatch.ErrInvalid, err)
	case kerr.NotEnoughReplicas, kerr.TopicAuthorizationFailed, kerr.ClusterAuthorizationFailed:
		return f.refusal("the source answers " + err.Error())
	}
	return fmt.Errorf("%w: the source answers %v", wire.ErrTransientNotCommitted, err)
}
