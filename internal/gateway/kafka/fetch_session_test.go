package kafka

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

func TestSessionReadsOnlyChangedPartitions(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		s, cat, all := newFetchSession(1), new(metadata.Catalog), []int32{0, 1, 2, 3}
		request := func(ids ...int32) *kmsg.FetchRequest {
			topic := kmsg.FetchRequestTopic{Topic: "t"}
			for _, id := range ids {
				topic.Partitions = append(topic.Partitions, kmsg.FetchRequestTopicPartition{Partition: id})
			}
			return &kmsg.FetchRequest{Topics: []kmsg.FetchRequestTopic{topic}}
		}
		wantRead := func(what string, want ...int32) {
			t.Helper()
			var got []int32
			s.collectPending(cat, store.ReadCommitted, broker.NotRefused)
			for _, p := range s.pending {
				got, p.latest = append(got, p.asked.Partition), partitionRead{atEnd: true}
			}
			if s.markReported(); !slices.Equal(got, want) {
				t.Errorf("%s: read %v, want %v", what, got, want)
			}
		}
		s.update(request(all...))
		wantRead("at first", all...)
		wantRead("without a change")
		s.update(request(3))
		s.partitions[topicPartition{"t", 1}].PartitionChanged()
		wantRead("after a request and a commit", 1, 3)
		cat = new(metadata.Catalog)
		wantRead("with a new catalog", all...)
		time.Sleep(sessionRecheckInterval)
		wantRead("after the interval", all...)
		wantRead("afterwards")
	})
}

// A Fetch that a quota refuses updates the session without a round.
func TestSessionKeepsNoForgottenPartitionsBetweenRounds(t *testing.T) {
	s := newFetchSession(1)
	for id := range int32(100) {
		s.update(&kmsg.FetchRequest{
			Topics:          []kmsg.FetchRequestTopic{{Topic: "t", Partitions: []kmsg.FetchRequestTopicPartition{{Partition: id}}}},
			ForgottenTopics: []kmsg.FetchRequestForgottenTopic{{Topic: "t", Partitions: []int32{id - 1}}},
		})
	}
	if len(s.partitions) != 1 || len(s.pending) != 1 {
		t.Errorf("%d partitions, and %d pending", len(s.partitions), len(s.pending))
	}
}
