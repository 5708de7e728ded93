package kafka

import (
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// Leader epochs are not compared: Kafka's begin at 0.
func TestTierOffsetsOfUntieredTopic(t *testing.T) {
	got, want := probeTierOffsets(t, startWhippet(t, 1)), probeTierOffsets(t, startApacheKafka(t))
	if !slices.Equal(got, want) {
		t.Errorf("\nKafka:   %q\nWhippet: %q", want, got)
	}
}

func probeTierOffsets(t *testing.T, c *cluster) (lines []string) {
	const topic = "untiered"
	c.createTopic(t, topic, 1)
	c.produce(t, topic, "a", "b", "c")
	c.deleteRecords(t, topic)
	for version := int16(7); version <= 11; version++ {
		versions := kversion.Tip()
		versions.SetMaxKeyVersion(kmsg.ListOffsets.Int16(), version)
		broker := c.open(t, kgo.MaxVersions(versions)).SeedBrokers()[0]
		for timestamp := int64(-4); timestamp >= -7; timestamp-- {
			req, asked := kmsg.NewPtrListOffsetsRequest(), kmsg.NewListOffsetsRequestTopicPartition()
			asked.Timestamp = timestamp
			req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{asked}}}
			resp, err := req.RequestWith(t.Context(), broker)
			check(t, err)
			if resp.Version != version {
				t.Fatalf("version %d was sent as %d", version, resp.Version)
			}
			p := resp.Topics[0].Partitions[0]
			lines = append(lines, fmt.Sprintf("v%d %d: error %d, offset %d, time %d", version, timestamp, p.ErrorCode, p.Offset, p.Timestamp))
		}
	}
	return lines
}
