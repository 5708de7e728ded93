package mirroradmin

import (
	"slices"
	"testing"

	"github.com/whippetmq/whippet/wire"
)

func TestListOfMirrorsKeepsPartitionProblems(t *testing.T) {
	m := wire.MirrorStatus{Topics: []wire.MirrorTopic{
		{Name: "a", Partitions: []wire.MirrorPartition{{}}},
		{Name: "b", Partitions: []wire.MirrorPartition{{}, {ID: 1, Problem: "refused"}, {ID: 2, Problem: "refused"}}},
	}}
	if omitPartitions(&m); !slices.Equal(m.Problems, []string{"b, partition 1: refused"}) || m.Topics[1].Partitions != nil {
		t.Errorf("%+v", m)
	}
}
