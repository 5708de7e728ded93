package healthcheck

import (
	"slices"
	"testing"

	"github.com/whippetmq/whippet/internal/node/admin/clusterstatus"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

func TestHealthOfAPartition(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		leader                   int32
		alive                    []uint8
		offline, underReplicated uint32
	}{
		"healthy":                   {1, []uint8{0, 1, 2}, 0, 0},
		"a follower is down":        {1, []uint8{0, 1}, 0, 1},
		"the leader is down":        {1, []uint8{0, 2}, 1, 1},
		"a leader without a quorum": {1, []uint8{1}, 1, 1},
		"an election":               {-1, []uint8{0, 1, 2}, 1, 0},
	} {
		p := clusterstatus.ReplicaState(metadata.Partition{Members: []uint8{0, 1, 2}, Preferred: 2}, c.leader,
			func(node uint8) bool { return slices.Contains(c.alive, node) }, func(uint8) bool { return true })
		var h wire.ClusterHealth
		for range wire.MaxListedPartitions + 1 {
			countHealth(&h, "t", p, 3)
		}
		if h.OfflineCount != c.offline*h.PartitionsCount || h.UnderReplicatedCount != c.underReplicated*h.PartitionsCount ||
			len(h.Offline) != int(c.offline)*wire.MaxListedPartitions || !slices.Equal(p.Replicas, []uint32{2, 0, 1}) {
			t.Errorf("%s: %+v is %d times offline and %d times under-replicated", name, p, h.OfflineCount, h.UnderReplicatedCount)
		}
	}
}
