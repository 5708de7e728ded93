package partition

import (
	"sync"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	cmd "github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/wire"
)

// A mirrored partition takes only copied records until its end-of-mirror record, and only client writes after it. The log orders the two,
// so a node with a stale catalog cannot mix them.

// maxProducerLead is how far an unreserved Kafka producer id may be ahead of the clock. It is less than the day for which a partition
// remembers an idle producer, so new ids have overtaken such an id when it expires.
const maxProducerLead = 12 * time.Hour

// ProducerIDLimit returns the lowest Kafka producer id that a partition must not remember, given the catalog's next id and the time in µs.
func ProducerIDLimit(next, now uint64) uint64 {
	return max(next, now+uint64(maxProducerLead.Microseconds()))
}

// MirrorRecord is a validated record of a mirror's source. Admission stamps Data in place and the log may keep it, so it can be submitted
// only once.
type MirrorRecord struct {
	// Data is an Iggy batch, a packed or sparse record, or a gap. It is not transactional.
	Data   []byte
	Digest record.Digest // of a packed record
	Offset uint64
	// Time is the wanted append time in µs. Admission clamps it between that of the previous record and the clock.
	Time uint64
	// ExactTime means that Time is the source's own append time, which is kept if that clock is slightly ahead.
	ExactTime bool
	// Epoch is the source's leader epoch of the last offset; -1 = unknown.
	Epoch int32
	// NextProducerID is the catalog's. This cluster has issued the ids below it, even if a wrong clock has put them far ahead.
	NextProducerID uint64

	previousTime uint64 // restored if the admission is undone
}

// MirrorPosition is the applied progress of a mirrored partition.
type MirrorPosition struct {
	// Start is the log start, and End the offset after the last copied record.
	Start, End uint64
	// Epoch is the source's leader epoch of the offset before End; -1 = unknown.
	Epoch int32
	// Ended means that the partition takes client writes.
	Ended bool
}

// mirrorState is the applied state of a mirror. It is zero in other partitions, and constant once ended is set.
type mirrorState struct {
	end   uint64 // the next offset when the mirror ended
	time  uint64 // append time of the last copied record. Offset commits advance the entry time, but not this.
	epoch uint32 // its source epoch plus one
	ended bool
}

// mirror is the unreplicated state of a partition with Config.Mirrored.
type mirror struct {
	// Admission state, which belongs to the shard's goroutine.
	admitTime uint64
	ending    bool

	mu          sync.Mutex
	position    MirrorPosition
	activeIndex uint64        // the first index of the active segment, when it was last examined
	activeSince time.Duration // monotonic time at which that segment was first seen
}

// mirroring reports whether the applied state refuses client writes.
func (p *Replica) mirroring() bool { return p.mirror != nil && !p.state.mirror.ended }

// MirrorPosition may be called from any goroutine. A partition that was never mirrored has ended at offset 0.
func (p *Replica) MirrorPosition() MirrorPosition {
	if p.mirror == nil {
		return MirrorPosition{Epoch: -1, Ended: true}
	}
	p.mirror.mu.Lock()
	defer p.mirror.mu.Unlock()
	return p.mirror.position
}

func (m *mirror) publish(s *state) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.position = MirrorPosition{Start: s.keep, End: s.next, Epoch: int32(s.mirror.epoch - 1), Ended: s.mirror.ended}
	if s.mirror.ended {
		m.position.End = s.mirror.end
	}
}

// admitMirrored takes a copied record if it continues the log.
func (p *Replica) admitMirrored(s *Send) []byte {
	r, m := s.Mirrored, p.mirror
	if !p.mirroring() || m.ending {
		s.Fail(cmd.ErrMirrorConflict)
		return nil
	}
	if s.count = s.Batch.Count(); r.Offset != p.admitNext || s.count == 0 || uint64(s.count) > maxOffset-r.Offset {
		s.Fail(wire.ErrInvalidOffset)
		return nil
	}
	now := p.cfg.Clock.Now()
	wanted := r.Time
	if !r.ExactTime || wanted > clock.Horizon(now) {
		wanted = min(wanted, now)
	}
	floor := max(1, min(m.admitTime, p.admitTime)) // time 0 never expires; the entry time is the lower one after a step back
	s.BaseOffset, s.Timestamp = r.Offset, max(floor, wanted)
	p.stampMirrored(s, floor)

	// The source has checked the sequence. Remembering it lets a producer whose writes were forwarded continue after the promotion.
	if b, ok := sequencedOf(s.Batch); ok && b.producer < ProducerIDLimit(r.NextProducerID, now) {
		p.state.table(b.protocol).begin(b)
	} else if ok {
		record.ClearSequence(s.Batch)
	}
	p.cfg.Keys.Encrypt(s.Batch)
	p.admitNext += uint64(s.count)
	r.previousTime, m.admitTime, p.admitTime = m.admitTime, s.Timestamp, max(p.admitTime, s.Timestamp)
	return s.Batch
}

func (p *Replica) stampMirrored(s *Send, floor uint64) {
	switch {
	case record.IsGap(s.Batch):
		record.AppendGap(s.Batch[:0], record.Position{Partition: p.cfg.Partition, Offset: s.BaseOffset, Timestamp: s.Timestamp}, s.count)
	case record.IsSparse(s.Batch):
		record.StampSparse(s.Batch, p.cfg.Partition, floor, s.Timestamp)
	case record.IsPacked(s.Batch):
		s.digest = s.Mirrored.Digest
		p.stampPacked(s)
	default:
		p.stamp(s, s.BaseOffset, s.Timestamp)
		record.PutOrigin(s.Batch, record.Origin{})
	}
	record.PutSourceEpoch(s.Batch, s.Mirrored.Epoch)
}

// forgetSourceEpoch is for an entry that moves the end of the log without a copied record.
func (p *Replica) forgetSourceEpoch() {
	if p.mirroring() {
		p.state.mirror.epoch = 0
	}
}

// admitEndMirror proposes a record even if one is in flight, so that each request completes only once the end is applied.
func (p *Replica) admitEndMirror(c *Cut) []byte {
	if !p.mirroring() {
		c.finish()
		return nil
	}
	c.wasEnding, p.mirror.ending, p.admitTime = p.mirror.ending, true, p.entryTime()
	return EndMirrorEntry(p.admitTime)
}

// applyEndMirror also starts the idle time of the producers. The append time of a copy does not tell when its producer was last active.
func (p *Replica) applyEndMirror(e record.Entry, body []byte, rs []replica.Request) error {
	if len(body) != 8 {
		return p.broken(e, "end of mirror", corrupt("time of %d bytes", len(body)))
	}
	if m := &p.state.mirror; !m.ended {
		m.ended, m.end = true, p.state.next
		p.advance(le.Uint64(body))
		for t := range p.state.producers.all {
			for _, r := range t.rows {
				r.used = p.state.stamp
			}
		}
		p.publish()
		p.notifyProgress()
	}
	completeCuts(e, rs)
	return nil
}

// maxSealDelay bounds how long a mirror's active segment stays open although its messages are old enough for a seal. The delay begins
// again with each restart, so it must be short.
const maxSealDelay = 10 * time.Minute

// SealDelay postpones seals by age in a mirror. Copied messages can be days old on arrival, so each check of a first copy would otherwise
// end a segment. The zero value postpones nothing.
type SealDelay struct{ remaining time.Duration }

// Over reports whether the active segment has been open for an age in µs, or for maxSealDelay.
func (d SealDelay) Over(age uint64) bool {
	return d.remaining <= 0 || uint64((maxSealDelay-d.remaining).Microseconds()) >= age
}

// sealDelay returns the delay of the active segment, which begins at an index. It may be called from any goroutine.
func (p *Replica) sealDelay(firstIndex uint64) SealDelay {
	if p.MirrorPosition().Ended {
		return SealDelay{}
	}
	m, now := p.mirror, p.cfg.Clock.Mono()
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.activeIndex != firstIndex {
		m.activeIndex, m.activeSince = firstIndex, now
	}
	return SealDelay{maxSealDelay - max(0, now-m.activeSince)}
}
