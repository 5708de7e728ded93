package route

import (
	"context"
	"encoding/json"

	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/storage/tier"
	"github.com/whippetmq/whippet/wire"
)

// TierPositions returns [store.Partition.TierPosition] of those partitions that have a reachable primary.
func (r *Router) TierPositions(ctx context.Context, keys []store.Key) tier.Positions {
	items, positions := itemsOf(keys, false), tier.Positions{}
	r.queryStatus(ctx, queryTierPosition, items)
	for _, it := range items {
		if at := new(tier.Position); it.status == 0 && json.Unmarshal(it.result, at) == nil {
			positions[it.key.GroupID()] = at
		}
	}
	return positions
}

func runTierPosition(j *queryJob) ([]byte, error) {
	at, leads := j.part.TierPosition()
	if !leads {
		return nil, wire.ErrTransientNotAccepted
	}
	return json.Marshal(at)
}
