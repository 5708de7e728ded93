package partition

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/storage/segment"
)

var _ replica.Prefacer = (*Replica)(nil)

// entryTime is the time that an entry proposed now gets: never below that of an older one since the last step back, whichever node gave it.
func (p *Replica) entryTime() uint64 { return max(p.cfg.Clock.Now(), p.admitTime) }

// retryGrace is how long a new primary forgets no client or producer unless it needs the space. Their last use was stamped by another
// clock, and they may be about to retry a request. Kafka's producers give up after two minutes by default.
const retryGrace = 2 * time.Minute

// idleCutoff returns the time of last use up to which a client or producer has been idle for an age; 0 = none has.
func (p *Replica) idleCutoff(age uint64) uint64 {
	if led := p.cfg.Clock.Mono() - p.leadsSince; led < retryGrace && uint64(led.Microseconds()) < age {
		return 0
	}
	return p.cfg.Clock.Cutoff(age)
}

// primaryTimes is what a primary remembers to cope with steps of the wall clock or of its offsets. It belongs to the shard's goroutine.
type primaryTimes struct {
	leadsSince  time.Duration  // monotonic
	steppedFrom uint64         // admitTime before the step back that is in flight; 0 = there is none
	idle        clock.AgeWatch // samples the applied entry time, to find the rows that have been unused for Config.ForgetAfter

	restored atomic.Pointer[restoredBatch] // nil = none. Any goroutine may read it.
	gaps     atomic.Pointer[gapState]      // nil until the partition has to do with a gap. Likewise.

	expiredAt uint64 // entry time at which this primary last proposed to forget producers
}

// restoredBatch is the last batch that was admitted from a backup.
type restoredBatch struct {
	timestamp uint64
	admitted  time.Duration // monotonic
}

// idleTime is the time against which the rows of the dedup table are measured.
func (p *Replica) idleTime() uint64 {
	watched := min(ago(p.idle.Aged(), 1), ago(p.cfg.Clock.Now(), p.forgetAfter())) // the limit covers a step back that is in flight
	if cutoff := max(p.cfg.Clock.Cutoff(p.forgetAfter()), watched); cutoff > 0 {
		return cutoff + p.forgetAfter()
	}
	return 0
}

// dedupTime is the time for dedupTable.judge, which needs one only if the table is full.
func (p *Replica) dedupTime() uint64 {
	if p.dedup.size() < p.dedup.clients {
		return 0
	}
	return p.idleTime()
}

// Preface implements [replica.Prefacer]. Only a send may need a record before its own.
func (p *Replica) Preface(r replica.Request) ([]byte, replica.Request) {
	s, ok := r.(*Send)
	switch {
	case !ok || !p.leading:
		return nil, nil
	case s.Restored:
		return p.sealBeforeRestored(s), nil
	case p.needsGap():
		own := new(gap)
		return p.admitGap(own), own
	}
	if step := p.stepBack(); step != nil {
		return step, nil
	}
	return p.retainProducers(), nil
}

// stepBack returns the record that steps entry time back, if that is far ahead of a trusted clock. The record seals the segment, so
// timestamps still ascend within each segment.
func (p *Replica) stepBack() []byte {
	now := p.cfg.Clock.Now()
	if p.admitTime <= clock.Horizon(now) || !p.cfg.Clock.Status().Trusted {
		return nil
	}
	p.steppedFrom, p.admitTime = p.admitTime, now
	p.forgotAt, p.expiredAt = 0, 0
	return record.AppendControl(nil, record.KindSeal, le.AppendUint64(nil, now))
}

// sealBeforeRestored returns a plain seal where the timestamps of a backup step back. Entry time stays: it dates the restored offsets.
func (p *Replica) sealBeforeRestored(s *Send) []byte {
	last := p.restored.Load()
	if last == nil || !record.IsData(s.Batch) || record.IsKept(s.Batch) || s.Batch.BaseOffset() != p.admitNext ||
		last.timestamp <= clock.Horizon(s.Batch.BaseTimestamp()) {
		return nil
	}
	return record.AppendControl(nil, record.KindSeal, nil)
}

// maxRestorePause is the longest pause between two batches that counts as part of a restore.
const maxRestorePause = time.Minute

// restoredWithin reports whether a restore has appended within an age in µs. It may be called from any goroutine.
func (p *Replica) restoredWithin(age uint64) bool {
	last := p.restored.Load()
	if last == nil {
		return false
	}
	pause := max(0, p.cfg.Clock.Mono()-last.admitted)
	return pause < maxRestorePause && uint64(pause.Microseconds()) < age
}

// applySeal completes a seal, whose segment the log has ended. With a body it is the record of stepBack: whatever was last used after its
// time counts as used then, which keeps rows in order of use and lets them expire.
func (p *Replica) applySeal(e record.Entry, body []byte, rs []replica.Request) error {
	if len(body) == 0 {
		completeCuts(e, rs)
		return nil
	}
	if len(body) != 8 {
		return p.broken(e, "seal", corrupt("time of %d bytes", len(body)))
	}
	at := le.Uint64(body)
	p.state.stamp, p.steppedFrom = min(p.state.stamp, at), 0
	p.idle.StepBack(at)
	for r := p.dedup.newest; r != nil && r.used > at; r = r.prev {
		r.used = at
	}
	for t := range p.state.producers.all {
		for _, r := range t.rows {
			r.used = min(r.used, at)
		}
	}
	p.state.transactions.stepBack(at)
	p.changeEachShare(func(q *sharedQueue) { q.touched = min(q.touched, at) })
	p.offsets.mu.Lock()
	defer p.offsets.mu.Unlock()
	for k, s := range p.offsets.stored {
		s.touched = min(s.touched, at)
		p.offsets.stored[k] = s
	}
	return nil
}

// horizon is the newest timestamp that is not in the future.
func (p *Replica) horizon() uint64 { return clock.Horizon(p.cfg.Clock.Now()) }

// redate gives each segment whose timestamp is in the future that of the next one, whose messages were appended later. Otherwise it would
// keep all later segments from expiring.
func redate(segs []segment.Info, horizon uint64) []segment.Info {
	var later uint64
	for i, s := range slices.Backward(segs) {
		if s.LastTimestamp <= horizon {
			later = s.LastTimestamp
		} else if later != 0 {
			segs[i].LastTimestamp = later
		}
	}
	return segs
}
