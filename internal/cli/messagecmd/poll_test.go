package messagecmd

import (
	"testing"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/wire"
)

// The messages of a partition stay in their order when the clock of a new primary is behind: what is shown first is what was passed.
func TestByTimeKeepsTheOrderOfAPartition(t *testing.T) {
	partition := func(id uint32, times ...uint64) (out []client.Received) {
		for i, at := range times {
			out = append(out, client.Received{MessageView: wire.MessageView{Offset: uint64(i), Timestamp: at}, Partition: id})
		}
		return out
	}
	got := byTime(byTime(nil, partition(0, 10, 40, 20)), partition(1, 15, 30))
	want := []client.Received{}
	for _, m := range [][2]uint64{{0, 0}, {1, 0}, {1, 1}, {0, 1}, {0, 2}} {
		want = append(want, client.Received{Partition: uint32(m[0]), MessageView: wire.MessageView{Offset: m[1]}})
	}
	if len(got) != len(want) {
		t.Fatalf("%d messages", len(got))
	}
	for i := range want {
		if got[i].Partition != want[i].Partition || got[i].Offset != want[i].Offset {
			t.Errorf("message %d is %d of partition %d", i, got[i].Offset, got[i].Partition)
		}
	}
}
