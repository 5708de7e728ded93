package tiercmd

import (
	"errors"
	"slices"
	"testing"

	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/wire"
)

func TestSumVerifications(t *testing.T) {
	t.Parallel()
	problem := []wire.ObjectProblem{{Cause: "missing"}}
	pages := map[uint64]*wire.TierVerification{0: {Objects: 1, Bytes: 10, Problems: problem, More: true, Next: 5}}
	page := func(from uint64) (*wire.TierVerification, error) {
		if pages[from] == nil {
			return nil, wire.ErrObjectStore
		}
		return pages[from], nil
	}
	if sum, err := sumVerifications(page); !errors.Is(err, wire.ErrObjectStore) || !sum.More || len(sum.Problems) != 1 {
		t.Errorf("after a failure: %+v, %v", sum, err)
	}
	pages[5] = &wire.TierVerification{Objects: 2, Bytes: 20, Problems: problem}
	if sum, err := sumVerifications(page); err != nil || sum.More || sum.Objects != 3 || sum.Bytes != 30 || len(sum.Problems) != 2 {
		t.Errorf("two pages: %+v, %v", sum, err)
	}
	pages[5] = pages[0]
	if _, err := sumVerifications(page); err == nil {
		t.Error("a page that does not advance is accepted")
	}
}

func TestUnavailableTieredPartitionIsNotEmpty(t *testing.T) {
	t.Parallel()
	sent := &wire.TieredTopic{PartitionsCount: 2, Unavailable: 1, Partitions: []wire.TieredPartition{{Known: true}, {ID: 1}}}
	topic := apijson.TieredTopicOf(sent).Reply().(*wire.TieredTopic)
	rows := tieredPartitionSheet(topic).Rows
	if slices.Contains(rows[0], "unknown") || !slices.Equal(slices.Compact(rows[1]), []string{"1", "unknown"}) {
		t.Errorf("partitions: %q", rows)
	}
	if row := tieredTopicSheet([]wire.TieredTopic{*topic}).Rows[0]; row[1] != "2 (1 unknown)" {
		t.Errorf("topic: %q", row)
	}
}
