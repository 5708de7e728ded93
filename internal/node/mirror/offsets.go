package mirror

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/node/mirror/source"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/coordinator"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// errUnknownEnd means that the mirror cannot pass a round.
var errUnknownEnd = errors.New("its end at the source is unknown")

// offsetRound is one reading of the source's committed offsets, with the ends that its logs had afterwards. The offsets are stored only
// once the mirror has passed those ends. Otherwise a failover could keep a pipeline's commit and lose its output. It is immutable.
type offsetRound struct {
	number   uint64 // ascends with began
	began    time.Time
	topics   []*metadata.Topic // those that were not promoted
	partial  bool              // it has only the topics of a promotion, or the groups of a handover
	handover bool              // the latter; see storeHandovers

	groups     sourceGroups
	excluded   sourceGroups // not read
	consumers  map[source.Partition][]store.ConsumerOffset
	incomplete error // why some groups or consumers may be missing

	ends        map[source.Partition]sourceEnd
	unknownEnds error         // why some are missing
	siblings    []siblingEnds // set before the round is first awaited
}

// sourceEnd is the high watermark of a partition in a leader epoch. In another epoch the offsets before it may have other records.
type sourceEnd struct {
	at    int64
	epoch int32 // -1 = the source has none
}

func (e sourceEnd) verifiedBy(p progress) bool {
	return p.Verified && (p.Epoch == e.epoch || p.Epoch < 0)
}

// repeats reports whether an earlier round has each offset of this round's topics.
func (r *offsetRound) repeats(earlier *offsetRound) bool {
	for name, g := range r.groups {
		before := cmp.Or(earlier.groups[name], new(sourceGroup))
		for p, in := range g.queue.partitions() {
			if !in.Progress.Equal(before.queue.partitions()[p].Progress) && r.hasEnd(p) {
				return false
			}
		}
		for p, o := range g.offsets {
			if old, known := before.offsets[p]; (!known || old != o) && r.hasEnd(p) {
				return false
			}
		}
	}
	for p, offsets := range r.consumers {
		before := map[store.ConsumerOffset]bool{}
		for _, o := range earlier.consumers[p] {
			o.Members = 0 // a promotion has none
			before[o] = true
		}
		if slices.ContainsFunc(offsets, func(o store.ConsumerOffset) bool { return !before[o] }) {
			return false
		}
	}
	return true
}

func (r *offsetRound) topicNames() map[string]bool {
	names := map[string]bool{}
	for _, t := range r.topics {
		names[t.Kafka.Name] = true
	}
	return names
}

func (r *offsetRound) hasEnd(p source.Partition) bool {
	_, known := r.ends[p]
	return known
}

// onlyCopied omits the stopped topics.
func onlyCopied(topics []*metadata.Topic) []*metadata.Topic {
	return slices.DeleteFunc(slices.Clone(topics), func(t *metadata.Topic) bool { return !copying(t) })
}

// offsetTarget is a local partition that can take the offsets of a round.
type offsetTarget struct {
	topic *metadata.Topic
	end   int64 // of the copy
	final bool  // it is being promoted, so no later round follows
	// provisional means that end is the log start, which replaces no earlier copy.
	provisional bool
}

// stopped means that the source's offsets may refer to other records by now, so they must replace no earlier copy.
func (t offsetTarget) stopped() bool { return t.topic.Mirror.State == wire.MirrorStopped }

type offsetTargets map[source.Partition]offsetTarget

// targets returns where the round's offsets are stored, or why they have to wait. current finds a topic in the current catalog.
func (r *offsetRound) targets(current func(name string) *metadata.Topic, reports map[source.Partition]progress) (offsetTargets, error) {
	targets := offsetTargets{}
	for _, read := range r.topics {
		t := current(read.Kafka.Name)
		if t == nil || t.Created != read.Created || !t.ReadOnly() {
			continue
		}
		for _, p := range mirroredPartitions(read) {
			report, known := reports[p]
			switch firstCopy := known && report.firstCopy() && t.Mirror.State == wire.MirrorMirroring; {
			case !copying(t), firstCopy:
			case !known:
				return nil, fmt.Errorf("%v has no reachable primary", p)
			default:
				if err := r.checkPassed(report); err != nil {
					return nil, err
				}
			}
			if known && (!copying(t) || r.hasEnd(p) && r.ends[p].verifiedBy(report)) {
				targets[p] = offsetTarget{topic: t, end: report.End, final: t.Mirror.State == wire.MirrorPromoting}
			}
		}
	}
	return targets, nil
}

func (r *offsetRound) checkPassed(p progress) error {
	switch end, known := r.ends[p.Partition]; {
	case !known:
		return fmt.Errorf("%v: %w: %w", p.Partition, errUnknownEnd, cmp.Or(r.unknownEnds, source.ErrOmitted))
	case p.Verified && !end.verifiedBy(p) && p.Epoch > end.epoch:
		return fmt.Errorf("%v: %w: it has a new leader", p.Partition, errUnknownEnd)
	case !end.verifiedBy(p): // the source may have truncated it
		return fmt.Errorf("%v is not being copied", p.Partition)
	case p.End < end.at:
		return fmt.Errorf("%v is copied up to offset %d of %d: the mirror lags, or a transaction is open at the source",
			p.Partition, p.End, end.at)
	}
	return nil
}

// localOffset translates an offset for a partition of t.
func localOffset(t *metadata.Topic, id int32, o sourceOffset) (coordinator.Offset, error) {
	key := store.OffsetKey(t, t.Partitions[id])
	return coordinator.Offset{Key: key, Offset: o.next, Metadata: o.metadata}, coordinator.CheckMetadata(o.metadata)
}

// commit returns a Kafka group's offsets, clamped to the copied ends.
func (targets offsetTargets) commit(name string, g *sourceGroup) (coordinator.MirrorCommit, error) {
	c := coordinator.MirrorCommit{Group: name}
	for _, p := range g.unstable {
		if targets[p].final {
			return c, unstableOffset(p)
		}
	}
	for p, committed := range g.offsets {
		target, ok := targets[p]
		if !ok {
			continue
		}
		switch o, err := localOffset(target.topic, p.ID, committed); {
		case err != nil:
			return c, err
		case target.stopped(), target.provisional:
			c.Defaults = append(c.Defaults, o.ClampTo(target.end))
		default:
			c.Offsets = append(c.Offsets, o.ClampTo(target.end))
		}
	}
	return c, g.err
}

var errUnstableOffset = errors.New("a transaction that commits its offset")

func unstableOffset(p source.Partition) error {
	return fmt.Errorf("%w in %v is open at the source", errUnstableOffset, p)
}

// consumerOffsets returns the offsets of the Iggy consumers that a mirror selects, clamped to the copied end.
func (t offsetTarget) consumerOffsets(m *metadata.Mirror, all []store.ConsumerOffset) (selected []store.ConsumerOffset) {
	for _, o := range all {
		if o.Kind != wire.ConsumerExternalGroup { // whose offset may be any number
			o.Offset = min(o.Offset+1, uint64(t.end)) - 1 // wire.OffsetBeforeFirst precedes 0
		}
		if o.Stored && m.MatchesGroup(iggyReader(o, "").name) {
			selected = append(selected, o)
		}
	}
	return selected
}
