package fleet

import (
	"context"
	"errors"
	"slices"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/node/upkeep"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/wire"
)

// Catalog returns the node's metadata.
func (s *Node) Catalog() *metadata.Catalog { return s.Machine.Catalog() }

// CompactionStats returns the totals of the node's passes.
func (s *Node) CompactionStats() upkeep.CompactionStats { return s.Upkeep.CompactionStats() }

// Primary returns the leader of a partition as this node knows it; 0 = none.
func (s *Node) Primary(p metadata.Partition) uint64 { return s.Router.Leader(p.Group()).Leader }

// CommitIndex returns the commit index of this node's replica of a partition.
func (s *Node) CommitIndex(p metadata.Partition) uint64 {
	return s.Store.Lookup(p.Group()).CommitIndex()
}

// UnroutedPoll polls as for a client that cannot route: from the local replica, or else through this node.
func (s *Node) UnroutedPoll(ctx context.Context, m *wire.PollMessages) (*wire.PolledMessages, error) {
	_, t := s.Catalog().Topic(m.Stream, m.Topic)
	part := s.Router.Partition(store.KeyOf(t, t.Partitions[m.Partition.ID]))
	q := store.Poll{Consumer: part.Consumer(t, m.Consumer, wire.U128{}), Request: *m, MaxBytes: 1 << 20, Budget: s.Store.NewBudget(nil)}
	var out store.Polled
	defer out.Release()
	_, err := s.Router.Poll(ctx, &q, true, &out)
	return &wire.PolledMessages{Count: out.Count, Records: slices.Concat(out.AppendRecords(nil)...)}, err
}

// Condition returns what the node reports as its readiness.
func (s *Node) Condition() string { return s.Broker.Readiness().String() }

// Drain starts the removal of a node.
func (s *Node) Drain(ctx context.Context, name string, dead bool) error {
	n := s.Catalog().NodeTable().ByName(name)
	return s.Commit(ctx, metadata.OpDrainNode, (&metadata.DrainNode{ID: n.ID, Joined: n.Joined, Dead: dead}).Append(nil))
}

// ForwardedRequests returns how many forwarded requests succeeded, and how many have an unknown outcome.
func (s *Node) ForwardedRequests() (succeeded, unknown uint64) {
	return s.Router.Counters.Forwarded.Load(), s.Router.Counters.ForwardUnknown.Load()
}

// ClockStatus describes the node's clock.
func (s *Node) ClockStatus() clock.Status { return s.Clock.Status() }

// UnroutedExport exports the start of a partition of the first topic, as for a backup by a client that cannot route.
func (s *Node) UnroutedExport(ctx context.Context, partition uint32) error {
	_, t := s.Catalog().Topic(wire.ID(0), wire.ID(0))
	c := s.Router.Partition(store.KeyOf(t, t.Partitions[partition])).Consumer(t, wire.SingleConsumer(wire.ID(0)), wire.U128{})
	var out store.Polled
	defer out.Release()
	return s.Router.Export(ctx, c, &wire.ExportMessages{PartitionID: partition}, 1<<20, s.Store.NewBudget(nil), &out)
}

// UnroutedBounds returns the bounds of a topic's first partition, and the number of gap records in an export from its start.
func (s *Node) UnroutedBounds(ctx context.Context, stream, topic string) (bounds wire.PartitionBounds, gaps int, err error) {
	_, t := s.Catalog().Topic(wire.Name(stream), wire.Name(topic))
	c := s.Router.Partition(store.KeyOf(t, t.Partitions[0])).Consumer(t, wire.SingleConsumer(wire.ID(0)), wire.U128{})
	export := func(q wire.ExportMessages) []byte {
		var out store.Polled
		defer out.Release()
		err = errors.Join(err, s.Router.Export(ctx, c, &q, 1<<20, s.Store.NewBudget(nil), &out))
		return slices.Concat(out.AppendRecords(nil)...)
	}
	records := export(wire.ExportMessages{Packed: true, Gaps: true})
	for rec, rest, invalid := partition.ParseExported(records); invalid == nil; rec, rest, invalid = partition.ParseExported(rest) {
		if rec.Gap() {
			gaps++
		}
	}
	invalid := bounds.Decode(export(wire.ExportMessages{Packed: true, Bounds: true}))
	return bounds, gaps, errors.Join(err, invalid)
}

// LocalKafkaOffsets returns the offsets that this node's replica of a coordinator reports.
func (s *Node) LocalKafkaOffsets(ctx context.Context, coordinator metadata.Partition) ([]store.KafkaOffset, error) {
	return s.Router.Coordinator(coordinator).Local().KafkaOffsets(ctx, store.OffsetQuery{})
}

// VoterCount returns the number of voters in the configuration of this node's replica of a partition.
func (s *Node) VoterCount(p metadata.Partition) int {
	return len(s.Host.Group(p.Group()).Mover().Members().Voters())
}

// RecoveryObstacle returns what the node logs when the metadata cannot recover.
func (s *Node) RecoveryObstacle() string { return s.Membership.RecoveryObstacle() }

// KnownMetadataLeader returns the node that this one takes for the metadata leader, or 0.
func (s *Node) KnownMetadataLeader() int { return int(s.Metadata.Status().Leader) }

func (s *Node) CutOff() bool { return s.Router.Standing().CutOff() }
