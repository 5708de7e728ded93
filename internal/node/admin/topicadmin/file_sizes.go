package topicadmin

import (
	"context"

	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

var fileBytesQuery = route.Query[route.None, uint64]{
	Kind: route.QueryFileBytes, Effect: command.Read, Request: route.Empty, Reply: route.Fixed[uint64],
}

func runFileBytes(_ context.Context, j *route.Job, _ route.None) (uint64, error) {
	return j.Part.FileBytes(), nil
}

// measureFiles sets the FileBytes of the known partitions, which are in the order of t.Partitions.
func (s *Service) measureFiles(ctx context.Context, t *metadata.Topic, partitions []wire.KafkaPartition) {
	var keys []store.Key
	var measured []*wire.KafkaPartition
	for i, mp := range t.Partitions {
		if partitions[i].Known {
			keys, measured = append(keys, store.KeyOf(t, mp)), append(measured, &partitions[i])
		}
	}
	items := fileBytesQuery.Items(keys, route.None{})
	fileBytesQuery.Try(ctx, s.cfg.Router, items)
	for i, item := range items {
		measured[i].FileBytes = item.Out
	}
}
