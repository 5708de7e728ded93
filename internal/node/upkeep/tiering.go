package upkeep

import (
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/internal/storage/reader"
	"github.com/whippetmq/whippet/internal/storage/tier"
)

const (
	// maxTierRetry bounds the backoff after failed steps, and so how long uploads take to resume after an outage.
	maxTierRetry = 16 * time.Second
	// offloadBatch is how many objects are verified for one offload.
	offloadBatch = 64
)

var (
	errNoStore     = errors.New("this node has no object store: set tiered.location")
	errUncommitted = errors.New("a quorum of replicas has not stored the manifest: check whether their disks are full")
)

// tierPlan is what a primary knows when it chooses the next step of a partition's tiering.
type tierPlan struct {
	partition.Tiers

	topic   *metadata.Topic
	policy  metadata.Tiering
	term    uint64
	applied uint64 // read before Tiers

	maxBacklog uint64 // see Config
}

// planTiering returns false unless this node leads the partition and has applied its last purge.
func (p Partition) planTiering() (plan tierPlan, ok bool) {
	t, mp, exists := p.Find(p.s.cfg.Store.Catalog())
	status := p.Log().Status()
	if !exists || !status.Ready || p.Deleted() {
		return plan, false
	}
	tiers, err := p.Machine().Tiers()
	plan = tierPlan{Tiers: tiers, topic: t, policy: t.Tiering(), term: status.Term, applied: status.Applied}
	plan.maxBacklog = p.s.cfg.MaxBacklog
	if p.s.cfg.Retention.Off {
		plan.policy.LocalAge, plan.policy.LocalBytes = math.MaxUint64, math.MaxUint64
	}
	return plan, err == nil && tiers.Manifest.Generation == t.Generation(mp)
}

// checkTiering starts a job for a partition that has a step due. It belongs to retentionLoop.
func (s *Service) checkTiering(t *metadata.Topic, part Partition) {
	if !t.Tiered() && part.Machine().Manifest() == nil && s.tiering.get(part) == nil {
		return
	}
	plan, ok := part.planTiering()
	if !ok {
		return
	}
	state := part.tierState()
	pending := state.observe(plan).PendingBytes > 0
	ages := plan.policy.LocalAge < uint64(s.cfg.Retention.Interval.Microseconds()) && plan.LocalStart() < plan.UploadedEnd()
	if pending || ages { // neither the commit of a sealed segment nor the end of a transaction schedules a check
		s.retention.watched[part] = deletionPending
	}
	job := &tierJob{s: s, part: part, plan: plan}
	if job.nextStep() == nil || !state.running.CompareAndSwap(false, true) {
		return
	}
	s.tasks.Go(func() {
		job.run(state)
		state.setError(nil)
		state.running.Store(false)
		s.retention.due.Add(part)
	})
}

// tierJob uploads and offloads the segments of one partition, one step at a time. Every step may be repeated, also by another primary.
type tierJob struct {
	s        *Service
	part     Partition
	plan     tierPlan
	prepared preparedUpload
}

// run takes steps until none is due or this node no longer leads the partition.
func (j *tierJob) run(state *tierState) {
	s := j.s
	for backoff := time.Duration(0); s.tasks.Context().Err() == nil; {
		var leads bool
		if j.plan, leads = j.part.planTiering(); !leads {
			return
		}
		state.observe(j.plan)
		step := j.nextStep()
		if step == nil {
			return
		}
		switch err := step(); {
		case err == nil:
			backoff = 0
			state.setError(nil)
		case errors.Is(err, errNoSlot), s.tasks.Context().Err() != nil:
		case overtaken(err):
			clock.Sleep(s.tasks.Context(), cutRetry)
		default:
			backoff = min(max(2*backoff, cutRetry), maxTierRetry)
			state.setError(err)
			s.tierLog.Log(s.cfg.Logger.Warn, "tiering of a partition failed", j.part.Labels("error", err, "retry_in", backoff)...)
			clock.Sleep(s.tasks.Context(), backoff)
		}
	}
}

// overtaken reports whether a step ended because of a failover, a deletion or a change to its topic, rather than a fault.
func overtaken(err error) bool {
	for _, cause := range []error{
		partition.ErrStaleChange, partition.ErrClosed, reader.ErrGone, replica.ErrNotLeader, replica.ErrNotAdmitted, replica.ErrOutcomeUnknown,
	} {
		if errors.Is(err, cause) {
			return true
		}
	}
	return false
}

// nextStep returns the step that the plan calls for, or nil. Steps that free disk space come first.
func (j *tierJob) nextStep() func() error {
	plan := &j.plan
	switch uploaded := len(plan.Manifest.Objects) > 0; {
	case !plan.policy.Enabled && uploaded:
		return j.reset
	case !plan.policy.Enabled, !j.part.HasOldestSegments(): // such a replica is about to be repaired from another
		return nil
	case plan.Missing() > 0 && (!uploaded && !j.part.Files().StartLost() || plan.LocalStart() < plan.UploadedEnd()):
		return j.skipMissing
	case !plan.policy.Uploads(), j.s.cfg.Store.Bucket() == nil:
		return nil
	}
	now := j.s.cfg.Clock.Now() // an early offload loses nothing, whereas Clock.Cutoff can lag for days while the disk fills
	if segs := plan.Offloadable(now-min(now, plan.policy.LocalAge), plan.policy.LocalBytes); len(segs) > 0 {
		return func() error { return j.offload(segs[:min(len(segs), offloadBatch)]) }
	}
	if seg, lost := j.part.tierState().nextLost(plan); lost {
		return func() error { return j.replace(seg) }
	}
	if seg, _ := plan.NextUpload(plan.applied); seg != nil { // TierStatus reports the error
		return func() error { return j.upload(*seg, false) }
	}
	return nil
}

// reset deletes the offloaded messages of a topic that is no longer tiered.
func (j *tierJob) reset() error {
	if err := j.confirmSettings(); err != nil {
		return err
	}
	return j.commit(&partition.TierChange{Op: partition.TierReset})
}

// skipMissing makes the state agree with a log that lacks its oldest files. What was uploaded is read from the store. A trim whose record
// was lost in a power failure is repeated. Files that a sole replica has lost are never trimmed, since the operator may restore them.
func (j *tierJob) skipMissing() error {
	m, first := j.plan.Manifest, j.plan.Missing()
	if len(m.Objects) > 0 {
		return j.commit(&partition.TierChange{Op: partition.TierOffload, LocalStart: first})
	}
	return j.s.commitCut(j.part, &partition.Cut{Kind: partition.TrimBelow, Value: first, Generation: m.Generation})
}

func (j *tierJob) nameOf(o tier.Object) string {
	return j.plan.Manifest.Name(j.part.Group(), o).String()
}

// confirmSettings fails unless the plan's topic is the current one.
func (j *tierJob) confirmSettings() error {
	current, err := j.part.confirmTopic(j.plan.topic)
	if err == nil && !current {
		return partition.ErrStaleChange
	}
	return err
}

// commit applies a change to the plan's manifest. A primary without a quorum reports the outcome when it steps down.
func (j *tierJob) commit(c *partition.TierChange) error {
	ctx, done := j.s.tasks.Context(), make(chan error, 1)
	c.Generation, c.Epoch, c.Term, c.Done = j.plan.Manifest.Generation, j.plan.Manifest.Epoch, j.plan.term, func(err error) { done <- err }
	if code := j.part.Submit(ctx, c); code != 0 {
		return fmt.Errorf("commit the manifest: %w", code)
	}
	for overdue := time.After(store.CommitWait); ; {
		select {
		case err := <-done:
			return err
		case <-overdue: // a second attempt would only queue after this one
			j.part.tierState().setError(errUncommitted)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
