package clustercmd

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/cli/output"
	"github.com/whippetmq/whippet/wire"
)

// TestTop compares two looks, between which a node was lost and another one started again.
func TestTop(t *testing.T) {
	sends := func(fast, all uint64) []uint64 { return []uint64{0, fast, fast, all, all} }
	looks := [2]look{{at: time.Unix(100, 0)}, {at: time.Unix(102, 0)}}
	looks[0].nodes = &wire.NodeActivities{Nodes: []wire.NodeActivity{
		{NodeState: wire.NodeState{Name: "a", Reachable: true, StartCounter: 1},
			Figures: &wire.NodeFigures{ReceivedMessages: 1000, CPU: 5e6, Sends: sends(900, 1000)}},
		{NodeState: wire.NodeState{Name: "b", Reachable: true, StartCounter: 1}, Figures: &wire.NodeFigures{ReceivedMessages: 500}},
		{NodeState: wire.NodeState{Name: "c", Reachable: true, StartCounter: 1}, Figures: &wire.NodeFigures{}},
	}}
	looks[1].nodes = &wire.NodeActivities{Nodes: []wire.NodeActivity{
		{NodeState: wire.NodeState{Name: "a", Role: wire.RoleLeader, Reachable: true, StartCounter: 1}, Figures: &wire.NodeFigures{
			ReceivedMessages: 3000, DeliveredMessages: 9, CPU: 6e6, Memory: 2e6, Primaries: 3, Sends: sends(990, 1100),
		}},
		{NodeState: wire.NodeState{Name: "b", Role: wire.RoleFollower, Reachable: true, StartCounter: 2},
			Figures: &wire.NodeFigures{ReceivedMessages: 100}},
		{NodeState: wire.NodeState{Name: "c", StartCounter: 1}},
	}}
	looks[0].streams = []wire.StreamActivity{{Name: "s", Topics: []wire.TopicActivity{
		{ID: 1, Name: "quiet", Readable: true},
		{ID: 2, Name: "busy", Readable: true, Appended: 50},
	}}}
	looks[1].streams = []wire.StreamActivity{{Name: "s", Topics: []wire.TopicActivity{
		{ID: 1, Name: "quiet", Readable: true}, {ID: 3, Name: "hidden"},
		{ID: 2, Name: "busy\x1b", Readable: true, Appended: 250, Messages: 40, Bytes: 1500,
			Groups: []wire.GroupActivity{{Name: "g", Behind: 7}, {Name: "h", Behind: 1}}},
		{ID: 4, Name: "headless", Readable: true, Primaries: []uint32{0, wire.NoNode}},
	}}}
	got := strings.Join(compare(&looks[0], &looks[1]).lines(&output.Printer{}, []float64{0, 525, 1050}, 17), "\n")
	want := `Whippet: c is unreachable (reported by a)

Received        1050/s   ▁▅█
Delivered        4.5/s
Commit p50      49µs     p99 243µs
Lag                8     messages not yet read by consumer groups

NODE  STATE        PRIMARIES  RECEIVED  DELIVERED   CPU   MEMORY  DISK FREE
a     up, leader           3      1000        4.5  50 %  2.00 MB          -
b     up                   0        50          0   0 %      0 B          -
c     unreachable          -         -          -     -        -          -

MESSAGES/S  MESSAGES     SIZE  LAG  TOPIC
         0         0      0 B    -  s/headless (1 partition without a primary)
       100        40  1.50 KB    8  s/busy\x1b
         0         0      0 B    -  s/quiet
1 more with less activity`
	if got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	if first := compare(nil, &looks[1]); first.Received != nil || first.Median != nil || first.Lag != 8 {
		t.Errorf("without an earlier look: %+v", first)
	}
}

func TestBacklogOfAnUnavailablePartitionIsIncomplete(t *testing.T) {
	status := wire.QueueStatus{Partitions: []wire.QueuePartition{{}, {ID: 1, Unavailable: true}}}
	for _, b := range []*queueBacklog{sumBacklog([]wire.QueueStatus{status}, nil), sumBacklog(nil, os.ErrDeadlineExceeded)} {
		if b == nil || !b.Incomplete {
			t.Errorf("top shows the backlog %+v", b)
		}
	}
}
