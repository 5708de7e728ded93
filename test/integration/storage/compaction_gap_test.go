package server

import (
	"testing"

	"github.com/whippetmq/whippet/wire"
)

// put sends one batch to partition 0. The key of a message is its first letter.
func put(f *farTopic, payloads ...string) {
	f.t.Helper()
	var messages []wire.Message
	for _, p := range payloads {
		messages = append(messages, wire.Message{ID: wire.NewID(), Payload: []byte(p), Headers: wire.KeyHeaders([]byte(p[:1]), false)})
	}
	b, err := wire.BuildBatch(nil, messages)
	if err != nil {
		f.t.Fatal(err)
	}
	send := &wire.SendMessages{Stream: f.stream, Topic: f.topic, Partitioning: wire.PartitionID(0), Batch: wire.Batch(b)}
	if code := f.repeat(f.frame(send)).code(); code != 0 {
		f.t.Fatalf("send: %v", code)
	}
}

func TestWaitingReadsAcrossCompactionGap(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, machines *fleet) {
		f := startFarTopic(machines, nil,
			wire.Option{Key: "cleanup.policy", Value: wire.StringValue("compact")},
			wire.Option{Key: "max.compaction.lag.ms", Value: wire.StringValue("1")})
		entry := f.s[f.entry]
		fetcher := newFetcher(t, entry)
		link := fetcher.login(entry, rootCredentials)
		wantFetched := func(want string) {
			t.Helper()
			if got := sectionsOf(link.read()); got != want {
				t.Fatalf("fetched %s, want %s", got, want)
			}
		}

		// The pass deletes the offset at which the fetch waits.
		link.write(fetcher.fetchFrame(7, 0))
		awaitParked(t, entry, 1)
		put(f, "a0", "b1", "a2", "a3", "a4", "c5")
		eventually(t, func() bool { return f.details().MessagesCount == 3 })
		put(f, "d6")
		wantFetched("0:b1,a4,c5,d6→7")

		for _, node := range []int{f.far[0], f.entry} { // through a proxy, and from a replica that has moved here
			f.place(0, node)
			f.wantPolled(f.awaitFrom(0, 2), "a4,c5,d6")
			for _, minCount := range []uint32{1, 4} { // the minimum counts offsets
				f.must(&wire.StoreConsumerOffset{
					Consumer: wire.SingleConsumer(wire.ID(1)), Stream: f.stream, Topic: f.topic, Partition: wire.SomePartition(0), Offset: 2,
					Ack: wire.AckQuorum,
				}, nil)
				link.write(fetcher.fetchFrame(minCount, 0))
				wantFetched("0:a4,c5,d6→7")
			}
		}

		link.write(fetcher.fetchFrame(1, 0))
		awaitParked(t, entry, 1)
		put(f, "e7")
		wantFetched("0:e7→8")
		f.wantPolled(f.awaitFrom(0, 0), "b1,a4,c5,d6,e7")
	})
}
