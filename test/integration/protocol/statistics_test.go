package protocol

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

// addsUp compares all statistics that a node gives with each other and with what can be read there, when every batch has one message and
// size bytes. It gives the number of messages.
func addsUp(r *fleet.Raw, size uint64) (messages uint64, err error) {
	var stats wire.Stats
	var streams wire.Streams
	var sum wire.Stats
	r.Must(&wire.GetStreams{}, &streams)
	for _, s := range streams.Streams {
		var sd wire.StreamDetails
		r.Must(&wire.GetStream{Stream: wire.ID(s.ID)}, &sd)
		var ofStream wire.Topic
		for _, t := range sd.Topics {
			var td wire.TopicDetails
			r.Must(&wire.GetTopic{Stream: wire.ID(s.ID), Topic: wire.ID(t.ID)}, &td)
			var ofTopic wire.Topic
			for _, p := range td.Partitions {
				polled, _, err := r.TryPoll(fleet.PollRequest(wire.ID(s.ID), wire.ID(t.ID), p.ID, 0, 100_000))
				if errors.Is(err, wire.ErrTransientNotAccepted) { // a restarted replica that has no primary yet
					return 0, err
				} else if err != nil {
					r.T.Fatalf("poll: %v", err)
				}
				read := uint64(len(polled))
				if p.MessagesCount != read || p.SizeBytes != read*size || p.SegmentsCount == 0 {
					return 0, fmt.Errorf("%d messages can be read of %+v", read, p)
				}
				ofTopic.MessagesCount += p.MessagesCount
				ofTopic.SizeBytes += p.SizeBytes
				sum.SegmentsCount += p.SegmentsCount
				sum.PartitionsCount++
			}
			for _, got := range []wire.Topic{td.Topic, t} {
				if got.MessagesCount != ofTopic.MessagesCount || got.SizeBytes != ofTopic.SizeBytes || int(got.PartitionsCount) != len(td.Partitions) {
					return 0, fmt.Errorf("the partitions have %+v, the topic says %+v", ofTopic, got)
				}
			}
			ofStream.MessagesCount += ofTopic.MessagesCount
			ofStream.SizeBytes += ofTopic.SizeBytes
			sum.TopicsCount++
		}
		for _, got := range []wire.Stream{sd.Stream, s} {
			if got.MessagesCount != ofStream.MessagesCount || got.SizeBytes != ofStream.SizeBytes || int(got.TopicsCount) != len(sd.Topics) {
				return 0, fmt.Errorf("the topics have %+v, the stream says %+v", ofStream, got)
			}
		}
		sum.MessagesCount += ofStream.MessagesCount
		sum.MessagesSizeBytes += ofStream.SizeBytes
		sum.StreamsCount++
	}
	r.Must(&wire.GetStats{}, &stats)
	if stats.MessagesCount != sum.MessagesCount || stats.MessagesSizeBytes != sum.MessagesSizeBytes ||
		stats.SegmentsCount != sum.SegmentsCount ||
		stats.PartitionsCount != sum.PartitionsCount || stats.TopicsCount != sum.TopicsCount || stats.StreamsCount != sum.StreamsCount {
		return 0, fmt.Errorf("all streams have %+v, the node says %+v", sum, stats)
	}
	return sum.MessagesCount, nil
}

// TestStatisticsAddUp: whatever is removed, moved or restarted, all nodes give the same figures, and these are what can be read.
func TestStatisticsAddUp(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartNodes(f, func(c *server.Config) { c.Cleaner.Interval = 50 * time.Millisecond })
		r := n.Login(0)
		text := strings.Repeat("x", 300_000)
		size := uint64(len(fleet.Batch(t, text)))
		small := wire.Option{Key: wire.OptSegmentSize, Value: wire.StringValue("1 MiB")} // four messages
		first, kept := n.TopicOn(r, 2, small)
		other, _ := n.TopicOn(r, 2, small)
		fill := func(stream, topic wire.Identifier, each int) {
			for range each {
				for p := range uint32(2) {
					r.SendLarge(stream, topic, p, text)
				}
			}
		}
		limit := func(size string) wire.Options {
			return wire.Options{{Key: wire.OptMaxTopicSize, Value: wire.StringValue(size)}}
		}
		for _, step := range []struct {
			name string
			do   func()
			want uint64
		}{
			{"nothing", func() {}, 0},
			{"send", func() { fill(first, kept, 10); fill(other, kept, 10) }, 40},
			{"delete segments", func() { r.Must(&wire.DeleteSegments{Stream: first, Topic: kept, SegmentsCount: 1}, nil) }, 36},
			{"retention", func() {
				r.Must(&wire.UpdateTopic{Stream: first, Topic: kept, Name: "t", Options: limit("4400 KB")}, nil)
			}, 20 + 2*6},
			{"move the primaries", func() {
				for p := range uint32(2) {
					n.Move(first, kept, p, (n.Settled(first, kept)[p]+1)%3)
				}
			}, 32},
			{"send after it", func() { fill(first, kept, 1) }, 34},
			{"delete a partition", func() { r.Must(&wire.DeletePartitions{Stream: other, Topic: kept, PartitionsCount: 1}, nil) }, 24},
			{"add a partition", func() { r.Must(&wire.CreatePartitions{Stream: other, Topic: kept, PartitionsCount: 1}, nil) }, 24},
			{"restart", func() {
				for i := range n.S {
					n.Halt(i)
				}
				for i := range n.S {
					n.Restart(i)
				}
				r = n.Login(0)
			}, 24},
			{"crash", func() { n.Crash(1); n.Restart(1) }, 24},
			{"purge a topic", func() { r.Must(&wire.PurgeTopic{Stream: first, Topic: kept}, nil) }, 10},
			{"send after a purge", func() { fill(first, kept, 3) }, 16},
			{"delete a topic", func() { r.Must(&wire.DeleteTopic{Stream: first, Topic: kept}, nil) }, 10},
			{"purge a stream", func() { r.Must(&wire.PurgeStream{Stream: other}, nil) }, 0},
			{"delete a stream", func() { r.Must(&wire.DeleteStream{Stream: other}, nil) }, 0},
		} {
			step.do()
			for i := range n.S {
				r := n.Login(i)
				var last error
				var got uint64
				func() {
					defer func() {
						if t.Failed() {
							t.Logf("after %q on node %d: %d messages, want %d, %v", step.name, i, got, step.want, last)
						}
					}()
					fleet.Eventually(t, func() bool {
						got, last = addsUp(r, size)
						return last == nil && got == step.want
					})
				}()
				_ = r.Conn.Close()
			}
		}
	})
}
