package queuecmd

import (
	"slices"
	"testing"

	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/wire"
)

func TestAnUnavailablePartitionIsNotAnEmptyQueue(t *testing.T) {
	status := wire.QueueStatus{Partitions: []wire.QueuePartition{{}, {ID: 1, Unavailable: true}}}
	doc := apijson.QueueOf(&status)
	if doc.Counts != nil || doc.Partitions[0].Counts == nil || doc.Partitions[1].Start != nil {
		t.Errorf("%+v", doc)
	}
	if rows := queueDetails(core.TimeFormats{}, &doc.Reply().(*wire.Queues).Queues[0]); !slices.Equal(rows[3],
		[]string{"Backlog", "unknown"}) {
		t.Errorf("%q", rows)
	}
}
