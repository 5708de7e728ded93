package store

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"strings"

	"github.com/whippetmq/whippet/internal/coordinator"
	"github.com/whippetmq/whippet/internal/metadata"
	"github.com/whippetmq/whippet/wire"
)

// KafkaOffsets returns the offsets of Kafka groups in a topic, or in all topics if t is nil, as this node has applied them. They are
// sorted by group. It omits void offsets, and negative ones, which mean that there is none.
func (s *Store) KafkaOffsets(cat *metadata.Catalog, t *metadata.Topic) (offsets []coordinator.Committed) {
	selected := func(k coordinator.Key) bool { return t == nil || k.Stream == t.Stream && k.Topic == t.ID }
	for _, mp := range cat.Coordinators() {
		offsets = s.Coordinator(mp).machine.AppendCommitted(offsets, selected)
	}
	offsets = slices.DeleteFunc(offsets, func(o coordinator.Committed) bool { return o.Offset.Offset < 0 || OffsetTopic(cat, o.Key) == nil })
	slices.SortFunc(offsets, func(a, b coordinator.Committed) int { return cmp.Compare(a.Group, b.Group) })
	return offsets
}

// kafkaLags returns the committed offsets of a topic's Kafka groups by partition. A coordinator without a leader reports local values,
// unless they may be incomplete.
func (s *Store) kafkaLags(ctx context.Context, t *metadata.Topic) (map[uint32][]wire.Lag, error) {
	ctx, cancel := context.WithTimeout(ctx, SyncWait)
	defer cancel()
	cat := s.Catalog()
	for _, mp := range cat.Coordinators() {
		if c := s.Coordinator(mp); !c.awaitApplied(ctx) {
			return nil, wire.ErrTransientNotAccepted
		}
	}
	lags := map[uint32][]wire.Lag{}
	for _, o := range s.KafkaOffsets(cat, t) {
		lags[o.ID] = append(lags[o.ID], KafkaLag(o))
	}
	return lags, nil
}

// awaitApplied catches up as far as it can, and reports whether the replica's state is usable.
func (c *Coordinator) awaitApplied(ctx context.Context) bool {
	select {
	case <-c.started:
	case <-ctx.Done():
	}
	switch {
	case !c.Running() || c.Fenced():
		return false
	case c.Sole():
		return c.Leadership().Ready || c.raft.WaitReady(ctx) == nil // it applies its log once it has elected itself
	}
	return c.Sync(ctx) || !c.Suspect()
}

// KafkaLag returns an offset as the input of [Partition.MeasureLag].
func KafkaLag(o coordinator.Committed) wire.Lag {
	return wire.Lag{
		PartitionID: o.ID, Kind: wire.ConsumerKafkaGroup, Name: o.Group, Stored: true, Offset: uint64(o.Offset.Offset),
		Members: uint32(o.Members), Metadata: strings.ToValidUTF8(o.Metadata, "\uFFFD"),
	}
}

// Restore commits the one offset of m on the leader. It clears the leader epoch, which means nothing in a restored partition.
func (c *Coordinator) Restore(ctx context.Context, m *wire.RestoreMessages) wire.ErrorCode {
	_, t := c.store.Catalog().Topic(wire.ID(m.StreamID), wire.ID(m.TopicID))
	switch {
	case len(m.Offsets) != 1 || m.Offsets[0].Offset > math.MaxInt64:
		return wire.ErrInvalidCommand
	case t == nil || uint64(m.PartitionID) >= uint64(len(t.Partitions)):
		return wire.ErrPartitionNotFound
	}
	o, done := m.Offsets[0], make(chan error, 1)
	key := OffsetKey(t, t.Partitions[m.PartitionID])
	offset := coordinator.Offset{Key: key, Offset: int64(o.Offset), LeaderEpoch: -1, Metadata: o.Metadata}
	err := c.Do(ctx, func(l *coordinator.Leader) { l.Restore(o.Name, offset, func(err error) { done <- err }) })
	if err == nil {
		select {
		case err = <-done:
		case <-ctx.Done():
			err = coordinator.ErrUnavailable
		}
	}
	switch {
	case err == nil:
		return 0
	case errors.Is(err, coordinator.ErrNotCoordinator), errors.Is(err, coordinator.ErrUnavailable):
		return wire.ErrTransientNotAccepted // the request can be repeated whatever its outcome
	case errors.Is(err, coordinator.ErrOffsetsFull):
		return wire.ErrTooManyConsumerOffsets
	}
	return wire.ErrInvalidCommand
}
