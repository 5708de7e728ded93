package review

import (
	"fmt"
	"testing"

	"github.com/whippetmq/whippet/wire"
)

func TestDroppedScheduleOfASilentPartitionIsUnknown(t *testing.T) {
	q := &wire.QueueStatus{
		Name: "q", Stream: "s", Topic: "t", Configs: map[string]string{wire.QueueAllowDelays: "true"},
		Partitions: []wire.QueuePartition{
			{ID: 0, QueueCounts: wire.QueueCounts{Backlog: 5}, Activity: wire.QueueActivity{Known: true, Scheduled: 2}},
			{ID: 1, Unavailable: true},
			{ID: 2, QueueCounts: wire.QueueCounts{Backlog: 1}}, // without a report of its activity
		},
	}
	const unknown = "[this may drop scheduled records of queue q on s/t, and their number is unknown: partition %d has not reported it]"
	const known = "[this drops 2 scheduled records of queue q on s/t]"
	for partition, want := range []string{known, fmt.Sprintf(unknown, 1), fmt.Sprintf(unknown, 2)} {
		got := fmt.Sprint(droppedSchedule(q, OnePartition(uint32(partition))))
		if got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
