package storage

import (
	"testing"

	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

// put sends one batch to partition 0. The key of a message is its first letter.
func put(f *fleet.FarTopic, payloads ...string) {
	f.T.Helper()
	var messages []wire.Message
	for _, p := range payloads {
		messages = append(messages, wire.Message{ID: wire.NewID(), Payload: []byte(p), Headers: wire.KeyHeaders([]byte(p[:1]), false)})
	}
	b, err := wire.BuildBatch(nil, messages)
	if err != nil {
		f.T.Fatal(err)
	}
	send := &wire.SendMessages{Stream: f.Stream, Topic: f.Topic, Partitioning: wire.PartitionID(0), Batch: wire.Batch(b)}
	if code := f.Repeat(f.Frame(send)).Code(); code != 0 {
		f.T.Fatalf("send: %v", code)
	}
}

func TestWaitingReadsAcrossCompactionGap(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, machines *fleet.Fleet) {
		f := fleet.StartFarTopic(machines, nil,
			wire.Option{Key: "cleanup.policy", Value: wire.StringValue("compact")},
			wire.Option{Key: "max.compaction.lag.ms", Value: wire.StringValue("1")})
		entry := f.S[f.Entry]
		fetcher := fleet.NewFetcher(t, entry)
		link := fetcher.Login(entry, fleet.RootCredentials)
		wantFetched := func(want string) {
			t.Helper()
			if got := fleet.SectionsOf(link.Read()); got != want {
				t.Fatalf("fetched %s, want %s", got, want)
			}
		}

		// The pass deletes the offset at which the fetch waits.
		link.Write(fetcher.FetchFrame(7, 0))
		fleet.AwaitParked(t, entry, 1)
		put(f, "a0", "b1", "a2", "a3", "a4", "c5")
		fleet.Eventually(t, func() bool { return f.Details().MessagesCount == 3 })
		put(f, "d6")
		wantFetched("0:b1,a4,c5,d6→7")

		for _, node := range []int{f.Far[0], f.Entry} { // through a proxy, and from a replica that has moved here
			f.Place(0, node)
			f.WantPolled(f.AwaitFrom(0, 2), "a4,c5,d6")
			for _, minCount := range []uint32{1, 4} { // the minimum counts offsets
				f.Must(&wire.StoreConsumerOffset{
					Consumer: wire.SingleConsumer(wire.ID(1)), Stream: f.Stream, Topic: f.Topic, Partition: wire.SomePartition(0), Offset: 2,
					Ack: wire.AckQuorum,
				}, nil)
				link.Write(fetcher.FetchFrame(minCount, 0))
				wantFetched("0:a4,c5,d6→7")
			}
		}

		link.Write(fetcher.FetchFrame(1, 0))
		fleet.AwaitParked(t, entry, 1)
		put(f, "e7")
		wantFetched("0:e7→8")
		f.WantPolled(f.AwaitFrom(0, 0), "b1,a4,c5,d6,e7")
	})
}
