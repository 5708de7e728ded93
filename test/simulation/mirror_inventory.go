package simulation

import (
	"errors"
	"slices"
	"time"

	"github.com/whippetmq/whippet/test/simulation/model"
	"github.com/whippetmq/whippet/wire"
)

// longTransaction is more than a mirror may lag to forward writes, or to be promoted.
const longTransaction = 7 * time.Second

func (p *Plan) hasAnyStep(names ...string) bool {
	return slices.ContainsFunc(p.Steps, func(s Step) bool { return slices.Contains(names, s.Row) })
}

// limitSource gives the plain topic limits that every record exceeds. The source does not act on them, so the mirror must not either. The
// model knows no retention, so plans are left out in which the limits could apply, after a failover or a restore.
func (w *world) limitSource() {
	restores := slices.ContainsFunc(w.plan.Workloads, func(l Workload) bool { return l.Row == "scheduled backups" })
	if w.plan.Mirror.Limited && w.plan.Tiering == nil && !restores &&
		!w.plan.hasAnyStep("back up", "fail over", "source loses its tail", "source recreates") {
		w.mirror.source.Configure(w.mirror.topics[0].kafkaName(), "retention.bytes=1", "retention.ms=1000")
	}
}

// liftLimits is the operator's remedy before a promotion.
func (m *mirror) liftLimits(t *topic) {
	if t.Cleanup != model.Compacted {
		m.source.Configure(t.kafkaName(), "retention.bytes=-1", "retention.ms=-1")
	}
}

// holdTransaction keeps a transaction open at the source. The topic must not count as in sync, be promoted, or have its writes denied.
func holdTransaction(s *step) bool {
	m, t := s.mirror, s.topic
	if m.happened(t, promotionTried, failoverTried) {
		return false
	}
	log, began := m.atSource(t.partition(s.partition)), time.Now()
	txn := log.Begin(m.newWriter(s.rng).batch(t, s.partition)...)
	defer pick(s.rng, txn.Commit, txn.Abort)()
	if !s.sleepUntil(s.troubleOver, longTransaction) {
		return false
	}
	c := s.newClient(s.reachable()...)
	defer s.closeClient(c)
	status, err := s.mirrorStatus(s.ctx, c)
	if err != nil {
		return false
	}
	reported, _ := statusOf(t, status)
	synced := int(s.partition) < len(reported.Partitions) && reported.Synced > uint64(began.Add(time.Second).UnixMicro())
	promoted := s.promote(t, true) == nil
	switch {
	case m.diverged(t) || m.happened(t, failoverTried):
	case synced && s.plan.Cluster.Skew == 0 && !s.plan.hasAnyStep("clock step", "wrong time server", "source grows"):
		s.fail(model.MirrorWrites, "%s counts as in sync behind an open transaction: %+v", t.name, reported)
	case promoted || m.source.DeniesWrites(t.kafkaName()):
		s.fail(model.MirrorWrites, "%s was promoted, or had its writes denied, during an open transaction", t.name)
	}
	s.last()
	return reported.State == wire.MirrorMirroring
}

// mayBeGone reports whether a remedy may have deleted a topic for good, given for how long it has been awaited. The mirror copies it again
// unless it was promoted, which only time tells if the reply was lost.
func (w *world) mayBeGone(t *topic, awaited time.Duration) bool {
	if w.history.Intact(t.name) {
		return false
	}
	if awaited > mirrorLimit/2 && w.mirror.happened(t, outcomeUnknown) {
		w.mirror.note(t, topicPromoted)
	}
	return w.mirror.happened(t, topicPromoted)
}

// noteOutcome records the result of a promotion or failover, and returns it.
func (m *mirror) noteOutcome(t *topic, err error) error {
	if err == nil {
		m.note(t, topicPromoted)
	} else if !errors.Is(err, wire.ErrMirrorConflict) {
		m.note(t, outcomeUnknown)
	}
	return err
}
