package apijson

import (
	"testing"

	"github.com/whippetmq/whippet/wire"
)

func TestIsolationReachesHTTPWorkers(t *testing.T) {
	records, err := wire.BuildBatch(nil, []wire.Message{{Payload: []byte("x")}})
	if err != nil {
		t.Fatal(err)
	}
	for _, isolate := range []bool{false, true} {
		p := wire.DeliveredPartition{Ranges: []wire.DeliveredRange{{Count: 1, Deliveries: 3}}, Records: records, Isolate: isolate}
		text := AppendDeliveries(nil, &wire.Deliveries{Partitions: []wire.DeliveredPartition{p}}, nil, nil)
		if reply, err := ParseDeliveries(text); err != nil || reply.(*wire.Deliveries).Partitions[0].Isolate != isolate {
			t.Errorf("%s: %v", text, err)
		}
	}
}
