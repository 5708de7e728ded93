package server

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/wire"
)

func TestNodeWithoutReplicaServesClients(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, machines *fleet) {
		f := startFarTopic(machines, nil)
		stream, topic, who := f.stream, f.topic, wire.SingleConsumer(wire.Name("reader"))
		f.say(0, "a", "b", "c")
		f.say(1, "d")
		f.wantPolled(pollRequest(stream, topic, 0, 1, 10), "b,c")
		f.must(&wire.FlushUnsavedBuffer{Stream: stream, Topic: topic, PartitionID: 0, Fsync: true}, nil)

		get := &wire.GetConsumerOffset{Consumer: who, Stream: stream, Topic: topic, Partition: wire.SomePartition(0)}
		if a := f.must(get, nil); len(a.body) > 0 {
			t.Errorf("an offset before any was stored: %x", a.body)
		}
		f.must(&wire.StoreConsumerOffset{Consumer: who, Stream: stream, Topic: topic, Partition: wire.SomePartition(0), Ack: wire.AckQuorum}, nil)
		next := &wire.PollMessages{Consumer: who, Stream: stream, Topic: topic, Partition: wire.SomePartition(0), Count: 1, AutoCommit: true}
		next.Strategy.Kind = wire.StrategyNext
		f.wantPolled(next, "b")
		var offset wire.OffsetReply
		if f.must(get, &offset); offset != (wire.OffsetReply{CurrentOffset: 2, StoredOffset: 1}) {
			t.Errorf("offset: %+v", offset)
		}

		f.must(&wire.CreateConsumerGroup{Stream: stream, Topic: topic, Name: "g"}, nil)
		f.must(&wire.JoinConsumerGroup{Stream: stream, Topic: topic, Group: wire.Name("g")}, nil)
		next.Consumer, next.Partition = wire.GroupConsumer(wire.Name("g")), wire.SomePartition(1)
		f.wantPolled(next, "d")
		var lags wire.Lags
		f.must(&wire.GetLags{Stream: stream, Topic: topic}, &lags)
		var behind []string
		for _, l := range lags.Lags {
			behind = append(behind, fmt.Sprintf("%d/%s:%d", l.PartitionID, l.Name, l.Messages()))
		}
		if want := []string{"0/:3", "0/reader:1", "1/:0"}; !slices.Equal(behind, want) {
			t.Errorf("lags %v, want %v", behind, want)
		}

		var stats wire.Stats
		var status wire.ClusterStatusReply
		var activity wire.TopicActivities
		f.must(&wire.GetStats{}, &stats)
		f.must(&wire.ClusterStatus{Flags: wire.ClusterStatusGroups}, &status)
		f.must(&wire.GetTopicActivity{}, &activity)
		a := activity.Streams[0].Topics[0]
		if d := f.details(); d.MessagesCount != 4 || stats.MessagesCount != 4 || !slices.Equal(status.Messages, []uint64{3, 1}) {
			t.Errorf("messages: %d in the topic, %d in the statistics, %v in the status", d.MessagesCount, stats.MessagesCount, status.Messages)
		}
		if a.Messages != 4 || a.Groups[0].Behind != 3 || !slices.Equal(a.Primaries, []uint32{uint32(f.far[0]), uint32(f.far[1])}) {
			t.Errorf("activity: %+v", a)
		}
		entry := f.s[f.entry]
		if r := entry.Broker.Readiness(); r.Partitions != 0 || entry.Broker.Stats().MessagesCount != 0 {
			t.Errorf("the node counts replicas of its own: %+v", r)
		}

		var exported wire.PolledMessages
		f.must(&wire.ExportMessages{MaxBytes: 1 << 20}, &exported)
		f.must(&wire.PurgeTopic{Stream: stream, Topic: topic}, nil)
		for _, node := range f.far { // not through the directory or a cache
			if left := f.s[node].Broker.Stats().MessagesCount; left != 0 {
				t.Errorf("node %d has %d messages after the purge was acknowledged", node, left)
			}
		}
		f.must(&wire.RestoreMessages{Records: exported.Records}, nil)
		f.wantPolled(pollRequest(stream, topic, 0, 0, 10), "a,b,c")

		var route wire.Route
		if f.must(&wire.GetConsumerOffsetRouting{GetConsumerOffset: *get}, &route); route.Primary.Name != f.roster[f.far[0]].Name {
			t.Errorf("route: %+v", route)
		}
		link := f.nodes.login(f.entry)
		link.must(&wire.AttachConsumerSession{Attachment: route.Session}, nil)
		link.want(pollRequest(stream, topic, 0, 0, 10), wire.ErrTransientNotAccepted)
		link.want(sendTo(t, stream, topic, 0, "x"), wire.ErrTransientNotAccepted)
		f.want(&wire.TransferLeader{Kind: wire.TransferPartition, Stream: stream, Topic: topic, Target: f.roster[f.entry].Name},
			wire.ErrResourceNotFound)
	})
}

func TestUnreachablePartitionIsNotEmpty(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, machines *fleet) {
		f := startFarTopic(machines, func(c *Config) { c.Cluster.Forwarding = false })
		f.nodes.login(f.far[0]).replay(f.stream, f.topic, wire.PartitionID(0), "a")
		f.wantPolled(pollRequest(f.stream, f.topic, 0, 0, 10), "a")
		f.want(sendTo(t, f.stream, f.topic, 0, "x"), wire.ErrTransientNotAccepted)
		f.details()
		f.halt(f.far[0])
		if d := f.details(); d.MessagesCount != 1 {
			t.Errorf("%d messages, want the last known count", d.MessagesCount)
		}
		who := wire.SingleConsumer(wire.ID(1))
		get := &wire.GetConsumerOffset{Consumer: who, Stream: f.stream, Topic: f.topic, Partition: wire.SomePartition(0)}
		var waiting []*raw
		for _, req := range []wire.Request{
			pollRequest(f.stream, f.topic, 0, 0, 10), get, &wire.GetLags{Stream: f.stream, Topic: f.topic}, &wire.ExportMessages{MaxBytes: 1},
			&wire.GetHolders{Stream: f.stream, Topic: f.topic}, &wire.GetTopic{Stream: f.stream, Topic: f.topic},
		} {
			r := f.nodes.login(f.far[1]) // which has never asked for statistics
			r.write(r.frame(req))
			waiting = append(waiting, r)
		}
		for i, r := range waiting {
			if code := r.read().code(); code != wire.ErrTransientNotAccepted {
				t.Errorf("request %d: status %d", i, code)
			}
		}
		if r := f.s[f.entry].Broker.Readiness(); r.Unhealthy > 0 {
			t.Errorf("the partition of another node affects readiness: %+v", r)
		}
	})
}

func TestWaitingReadsWithoutReplica(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, machines *fleet) {
		f := startFarTopic(machines, nil)
		entry := f.s[f.entry]
		readers := []*raw{f.nodes.login(f.entry), f.nodes.login(f.entry)}
		for _, r := range readers {
			r.write(r.frame(f.awaitFrom(0, 0)))
		}
		awaitParked(t, entry, 2)
		awaitParked(t, f.s[f.far[0]], 1) // one watch for both
		f.say(0, "a")
		for _, r := range readers {
			var m wire.PolledMessages
			if err := m.Decode(r.read().body); err != nil || payloadsOf(m.Records) != "a" {
				t.Fatalf("long poll: %q, %v", payloadsOf(m.Records), err)
			}
		}

		fetcher := newFetcher(t, entry)
		link := fetcher.login(entry, rootCredentials)
		want := func(sections string) {
			t.Helper()
			if got := sectionsOf(link.read()); got != sections {
				t.Fatalf("got %s, want %s", got, sections)
			}
		}
		link.write(fetcher.fetchFrame(2, 0, 1))
		awaitParked(t, entry, 1)
		f.say(1, "b")
		want("0:a→1 1:b→1")

		for i, node := range []int{f.far[1], f.entry, f.far[0]} { // between other nodes, to the reader's, and away from it
			link.write(fetcher.fetchFrame(1, 0))
			awaitParked(t, entry, 1)
			f.place(0, node)
			f.say(0, "moved")
			want(fmt.Sprintf("0:moved→%d", i+2))
		}
	})
}

func TestSizeLimitAcrossNodes(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, machines *fleet) {
		const mib = 1 << 20
		f := startFarTopic(machines, func(c *Config) { c.Cleaner.Interval = patience * 10 },
			wire.Option{Key: wire.OptSegmentSize, Value: wire.Uint64Value(mib)},
			wire.Option{Key: wire.OptMaxTopicSize, Value: wire.Uint64Value(8 * mib)})
		fill := func(partition uint32, segments int) {
			for range segments {
				f.sendLarge(f.stream, f.topic, partition, strings.Repeat("x", mib))
			}
		}
		// Each node is below the limit by itself. The partition that has to shrink is not the one that grows.
		fill(0, 7)
		fill(1, 3)
		var d wire.TopicDetails
		eventually(t, func() bool { d = f.details(); return d.SizeBytes <= 8*mib })
		if kept := []uint64{d.Partitions[0].MessagesCount, d.Partitions[1].MessagesCount}; !slices.Equal(kept, []uint64{4, 3}) {
			t.Errorf("messages kept: %v", kept)
		}

		who := wire.SingleConsumer(wire.ID(5))
		f.must(&wire.StoreConsumerOffset{
			Consumer: who, Stream: f.stream, Topic: f.topic, Partition: wire.SomePartition(0), Offset: 3, Ack: wire.AckQuorum,
		}, nil)
		f.must(&wire.DeleteSegments{Stream: f.stream, Topic: f.topic, PartitionID: 0, SegmentsCount: 2}, nil)
		var holders wire.Holders
		f.must(&wire.GetHolders{Stream: f.stream, Topic: f.topic}, &holders)
		if d = f.details(); d.Partitions[0].MessagesCount != 3 || len(holders.Holders) != 1 || holders.Holders[0].ID != 5 {
			t.Errorf("after a deletion of segments: %+v, held by %+v", d.Partitions[0], holders)
		}

		// Without the size of partition 0, partition 1 may take the whole limit.
		_, topic := f.s[f.entry].Machine.Catalog().Topic(f.stream, f.topic)
		f.halt(f.far[0])
		fill(1, 6)
		local := f.s[f.far[1]].Store.Local(store.KeyOf(topic, topic.Partitions[1]))
		eventually(t, func() bool { return local.Stats().Bytes <= 8*mib })
		if kept := local.Stats().Messages; kept != 7 {
			t.Errorf("%d messages kept while another size is unknown", kept)
		}
	})
}
