package metadata

import (
	"cmp"
	"slices"

	"github.com/whippetmq/whippet/wire"
)

// topicOptions is what an entry says of the options of a new topic. Defaults are filled in by the proposer and travel with the entry:
// nodes with other defaults must not disagree about a topic.
type topicOptions struct {
	explicit, derived wire.Options
}

func (o *topicOptions) append(dst []byte) []byte {
	return appendOptions(appendOptions(dst, o.explicit), o.derived)
}

func (o *topicOptions) decode(r *reader) {
	o.explicit = r.options()
	o.derived = r.options()
	for i := range o.explicit {
		if _, twice := o.derived.Get(o.explicit[i].Key); twice {
			r.Failf("option %q is both explicit and derived", o.explicit[i].Key)
		}
	}
}

const (
	// segmentsPerPartition is how many segments each partition of an evenly filled topic has at its size limit.
	segmentsPerPartition = 4
	// minSealSize keeps a small limit with many partitions from making a file of every batch.
	minSealSize = 64 << 10
)

// resolveOptions checks what a client sent for a new topic. Without a segment size it derives one from the size limit.
func resolveOptions(sent wire.Options, partitions uint32, defaults wire.TopicOptions) (topicOptions, error) {
	sent, settings := splitSettings(sent)
	sent, layout, err := splitLayoutOptions(sent)
	if err != nil {
		return topicOptions{}, err
	}
	largest := defaults.SegmentSize
	defaults.SegmentSize = wire.MinSegmentSize // so that any limit passes for which there is a segment size
	t, err := wire.ResolveTopicOptions(sent, partitions, defaults)
	if err == nil {
		size := segmentSizeFor(t.Values.MaxTopicSize, int(partitions))
		defaults.SegmentSize = min(largest, max(wire.MinSegmentSize, size-size%wire.MinSegmentSize))
		t, err = wire.ResolveTopicOptions(sent, partitions, defaults)
	}
	if err != nil {
		return topicOptions{}, refuse(err)
	}
	options := topicOptions{explicit: append(t.Explicit, layout...), derived: t.Derived}
	if err := options.addSettings(settings); err != nil {
		return topicOptions{}, err
	}
	return options, options.checkDurability()
}

// splitLayoutOptions separates the options that package wire does not know, and checks them.
func splitLayoutOptions(sent wire.Options) (rest, layout wire.Options, err error) {
	for _, o := range sent {
		if o.Key != OptResizePolicy && o.Key != OptReplicationFactor && o.Key != OptKafkaName {
			rest = append(rest, o)
			continue
		}
		value, err := parseTopicOption(o)
		if err != nil {
			return nil, nil, err
		}
		layout = layout.Set(keep(o.Key), value)
	}
	return rest, layout, nil
}

// checkLayout refuses a replication factor that the cluster cannot honour.
func (m *Machine) checkLayout(explicit wire.Options) error {
	factor := factorOf(explicit)
	onAllNodes := !m.current.table.Seeded() // their zones are not known yet
	if factor > m.NodeCount() || onAllNodes && factor != 0 && factor < m.NodeCount() {
		return refuseOption(wire.ErrInvalidReplicationFactor, OptReplicationFactor)
	}
	return nil
}

// fixedSize reports whether a topic's resize policy forbids adding and deleting partitions.
func (c *change) fixedSize(t *Topic) bool {
	policy, _ := t.Explicit.Get(OptResizePolicy)
	return c.catalog.Supports(v9ResourceOptions) && textOf(policy) == resizeFixed
}

// segmentSizeFor is the segment size with which a topic can follow its size limit closely.
func segmentSizeFor(limit uint64, partitions int) uint64 {
	return limit / (segmentsPerPartition * uint64(max(1, partitions)))
}

// SealSize is the size at which primaries seal segments early; 0 = they do not. The segment size is fixed when a topic is created, since
// all replicas must agree on it. So one that the client did not choose can be too large for the current limits and partitions.
func (t *Topic) SealSize() uint64 {
	if size := t.ReducedSegmentSize(); size > 0 {
		return size
	}
	size := max(minSealSize, min(segmentSizeFor(t.Config.MaxTopicSize, len(t.Partitions)), segmentSizeFor(t.Kafka.PartitionSizeLimit(), 1)))
	size = min(size, cmp.Or(t.TieredSealSize(), size))
	if value, set := t.Derived.Get(OptSealSize); set {
		if suspended, err := value.AsUint64(); err == nil {
			size = min(size, max(minSealSize, suspended))
		}
	}
	if _, chosen := t.Explicit.Get(wire.OptSegmentSize); chosen || size >= t.Config.SegmentSize {
		return 0
	}
	return size
}

// optionPatch is what an entry says of changed options: explicit is set, and derived goes back to these defaults.
type optionPatch struct{ topicOptions }

// newPatch checks what a client sent for an existing topic, as far as that is possible without the topic.
func newPatch(sent wire.Options) (optionPatch, error) {
	sent, settings := splitSettings(sent)
	// The smallest segment size stands for the topic's own, so that 1019 is certain here; fits compares with the real one.
	base := wire.Options{{Key: wire.OptSegmentSize, Value: wire.Uint64Value(wire.MinSegmentSize)}}
	t, err := wire.UpdateTopicOptions(nil, base, sent.Clone().Delete(OptKafkaName).Delete(OptReplicationFactor))
	if err != nil {
		return optionPatch{}, refuse(err)
	}
	var reset wire.Options
	for _, o := range sent {
		if o.Key != OptKafkaName && o.Key != OptReplicationFactor {
			continue
		}
		if n, err := o.Value.AsUint32(); o.Key == OptReplicationFactor && err == nil && n == 0 {
			reset = reset.Set(OptReplicationFactor, wire.Uint32Value(0)) // no number stands for the default, which follows the node count
			continue
		}
		value, err := parseTopicOption(o)
		if err != nil {
			return optionPatch{}, err
		}
		t.Explicit = t.Explicit.Set(keep(o.Key), value)
		sortOptions(t.Explicit)
	}
	patch := optionPatch{topicOptions{explicit: t.Explicit, derived: reset}}
	err = patch.addSettings(settings)
	return patch, err
}

// apply changes the options of a copy of a topic, whose lists it does not touch.
func (p *optionPatch) apply(t *Topic) {
	if len(p.explicit)+len(p.derived) == 0 {
		return
	}
	explicit, derived := t.Explicit.Clone(), t.Derived.Clone()
	for _, o := range p.explicit {
		explicit = explicit.Set(o.Key, o.Value)
		derived = derived.Delete(o.Key)
	}
	for _, o := range p.derived {
		explicit = explicit.Delete(o.Key)
		if o.Key != OptReplicationFactor { // its default follows the number of nodes
			derived = derived.Set(o.Key, o.Value)
		}
	}
	sortOptions(explicit)
	sortOptions(derived)
	t.Explicit, t.Derived, t.Config = explicit, derived, wire.TopicOptionsOf(explicit, derived)
	t.storeSettings()
}

// fits tells whether a topic can have the size limit that the patch sets, at a cluster version.
func (p *optionPatch) fits(t *Topic, version uint16) bool {
	if _, set := p.explicit.Get(wire.OptMaxTopicSize); !set {
		return true
	}
	next := *t
	p.apply(&next)
	_, chosen := next.Explicit.Get(wire.OptSegmentSize)
	return next.Config.MaxTopicSize >= next.Config.SegmentSize || !chosen && v8SmallSizeLimits.SupportedBy(version)
}

func sortOptions(o wire.Options) {
	slices.SortFunc(o, func(a, b wire.Option) int { return cmp.Compare(a.Key, b.Key) })
}
