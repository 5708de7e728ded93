package fleet

import (
	"slices"

	"github.com/whippetmq/whippet/wire"
)

// Member is a client in consumer group "g" of a topic.
type Member struct {
	*Raw
	Stream, Topic wire.Identifier
}

var GroupG = wire.Name("g")

func (m *Member) Leave() {
	m.T.Helper()
	m.Must(&wire.LeaveConsumerGroup{Stream: m.Stream, Topic: m.Topic, Group: GroupG}, nil)
}

// Assigned are the partitions that the member may poll; ok = it is one.
func (m *Member) Assigned() (partitions []uint32, ok bool) {
	m.T.Helper()
	a := m.Must(&wire.SyncConsumerGroup{Stream: m.Stream, Topic: m.Topic, Group: GroupG}, nil)
	if len(a.Body) == 0 {
		return nil, false
	}
	var as wire.GroupAssignment
	if err := as.Decode(a.Body); err != nil {
		m.T.Fatal(err)
	}
	return as.Partitions, true
}

func (m *Member) WantAssigned(want ...uint32) {
	m.T.Helper()
	if got, _ := m.Assigned(); !slices.Equal(got, want) {
		m.T.Fatalf("assigned %v, want %v", got, want)
	}
}

// Next polls what comes next in a partition; ok = the partition is the member's to poll.
func (m *Member) Next(partition, count uint32, commit bool) (got []string, ok bool) {
	m.T.Helper()
	got, pm := m.Poll(&wire.PollMessages{
		Consumer: wire.GroupConsumer(GroupG), Stream: m.Stream, Topic: m.Topic, Partition: wire.SomePartition(partition),
		Strategy: wire.PollingStrategy{Kind: wire.StrategyNext},
		Count:    count, AutoCommit: commit,
	})
	return got, pm.PartitionID != wire.PollResync
}

func (m *Member) Store(partition uint32, offset uint64) *wire.StoreConsumerOffset {
	return &wire.StoreConsumerOffset{
		Consumer: wire.GroupConsumer(GroupG), Stream: m.Stream, Topic: m.Topic, Partition: wire.SomePartition(partition), Offset: offset,
		Ack: wire.AckQuorum,
	}
}
