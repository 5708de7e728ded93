package http

import (
	"testing"

	"github.com/whippetmq/whippet/internal/testkit/testrace"
	"github.com/whippetmq/whippet/wire"
)

// With so many consumers a search of the list for each lag takes minutes.
func TestListManyReaders(t *testing.T) {
	testrace.SkipSequential(t)
	t.Parallel()
	const consumers = 200_000
	lags := []wire.Lag{{Kind: wire.ConsumerGroup, ID: 1, End: 7}, {Kind: wire.ConsumerGroup, ID: 2, End: 9}}
	for partition := range uint32(2) {
		for i := range uint32(consumers) {
			lags = append(lags, wire.Lag{PartitionID: partition, Kind: wire.ConsumerSingle, ID: consumers - i, Next: 1, End: 3})
		}
	}
	all := listReaders([]wire.Group{{ID: 1, Name: "g"}}, lags)
	if len(all) != 1+consumers || all[0].Kind != kindGroup || all[0].Behind != 7 {
		t.Fatalf("%d readers, the first is %+v", len(all), all[0])
	}
	for i, r := range all[1:] {
		if r.Kind != kindConsumer || r.ID != uint32(i+1) || r.Behind != 4 || len(r.Partitions) != 2 {
			t.Fatalf("consumer %d: %+v", i+1, r)
		}
	}
}
