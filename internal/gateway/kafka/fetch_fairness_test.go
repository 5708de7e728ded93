package kafka_test

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Clients rotate the partitions of their requests, so a response must be filled in the order of the request.
func TestBusyPartitionDoesNotStarveAQuietOne(t *testing.T) {
	n := start(t)
	c := n.dial()
	c.mustCreate("t", 2)
	const backlog = 20
	call[*kmsg.ProduceResponse](c, produceRequest("t", batch(nil, "busy"), batch(nil, "quiet")))
	for range backlog - 1 {
		c.produce("t", batch(nil, "busy"))
	}
	req := fetchRequest("t", 1, 0, 0)
	slices.Reverse(req.Topics[0].Partitions)
	if p := c.fetch(req); p[0].Partition != 1 || len(p[0].RecordBatches) == 0 || len(p[1].RecordBatches) > 0 {
		t.Errorf("with the quiet partition first: %+v", p)
	}

	// Exact offsets, so that both partitions are in the first request.
	from := kgo.NewOffset().At(0)
	consumer := n.franz(kgo.FetchMaxBytes(1), kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"t": {0: from, 1: from}}))
	for read := 0; read < backlog; {
		fetches := consumer.PollFetches(n.ctx)
		if err := fetches.Err(); err != nil {
			t.Fatal(err)
		}
		if slices.ContainsFunc(fetches.Records(), func(r *kgo.Record) bool { return r.Partition == 1 }) {
			return
		}
		read += fetches.NumRecords()
	}
	t.Error("the busy partition was drained before the quiet one was served")
}
