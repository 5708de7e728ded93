package server

import (
	"slices"

	"github.com/whippetmq/whippet/wire"
)

// member is a client in consumer group "g" of a topic.
type member struct {
	*raw
	stream, topic wire.Identifier
}

var groupG = wire.Name("g")

func (m *member) leave() {
	m.t.Helper()
	m.must(&wire.LeaveConsumerGroup{Stream: m.stream, Topic: m.topic, Group: groupG}, nil)
}

// assigned are the partitions that the member may poll; ok = it is one.
func (m *member) assigned() (partitions []uint32, ok bool) {
	m.t.Helper()
	a := m.must(&wire.SyncConsumerGroup{Stream: m.stream, Topic: m.topic, Group: groupG}, nil)
	if len(a.body) == 0 {
		return nil, false
	}
	var as wire.GroupAssignment
	if err := as.Decode(a.body); err != nil {
		m.t.Fatal(err)
	}
	return as.Partitions, true
}

func (m *member) wantAssigned(want ...uint32) {
	m.t.Helper()
	if got, _ := m.assigned(); !slices.Equal(got, want) {
		m.t.Fatalf("assigned %v, want %v", got, want)
	}
}

// next polls what comes next in a partition; ok = the partition is the member's to poll.
func (m *member) next(partition, count uint32, commit bool) (got []string, ok bool) {
	m.t.Helper()
	got, pm := m.poll(&wire.PollMessages{
		Consumer: wire.GroupConsumer(groupG), Stream: m.stream, Topic: m.topic, Partition: wire.SomePartition(partition),
		Strategy: wire.PollingStrategy{Kind: wire.StrategyNext},
		Count:    count, AutoCommit: commit,
	})
	return got, pm.PartitionID != wire.PollResync
}

func (m *member) store(partition uint32, offset uint64) *wire.StoreConsumerOffset {
	return &wire.StoreConsumerOffset{
		Consumer: wire.GroupConsumer(groupG), Stream: m.stream, Topic: m.topic, Partition: wire.SomePartition(partition), Offset: offset,
		Ack: wire.AckQuorum,
	}
}
