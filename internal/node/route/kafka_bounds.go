package route

import (
	"context"

	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

var logBoundsCall = PrimaryCall[int64, store.LogBounds]{
	Code: cluster.CodeLogBounds, Effect: command.Read, Request: Fixed[int64], Reply: Fixed[store.LogBounds],
}

// LogBounds is [store.Partition.LogBounds] on the primary, wherever that is.
func (r *Router) LogBounds(ctx context.Context, t *metadata.Topic, mp metadata.Partition, timestamp int64) (store.LogBounds, error) {
	return logBoundsCall.Call(ctx, r.Partition(store.KeyOf(t, mp)), timestamp)
}

func (r *Router) serveLogBounds(ctx context.Context, part *store.Partition, timestamp int64) (store.LogBounds, error) {
	t, _, exists := part.Key.Find(r.cfg.Store.Catalog())
	if !exists {
		return store.LogBounds{}, wire.ErrResourceNotFound
	}
	return part.LogBounds(ctx, t, timestamp)
}

type kafkaLag struct{ Start, End, Waiting uint64 }

var kafkaLagQuery = Query[int64, kafkaLag]{
	Kind: QueryKafkaLag, Effect: command.Read, Request: Fixed[int64], Reply: Fixed[kafkaLag],
}

// MeasureKafkaOffsets fills in the log start, the end and the lag time of offsets. They stay unknown for a partition that does not answer
// before ctx ends.
func (r *Router) MeasureKafkaOffsets(ctx context.Context, offsets []wire.KafkaGroupOffset) {
	cat := r.cfg.Store.Catalog()
	var items []Item[int64, kafkaLag]
	var measured []*wire.KafkaGroupOffset
	for i := range offsets {
		o := &offsets[i]
		if t := cat.KafkaTopic(o.Topic); t != nil {
			if mp, exists := t.Partition(o.PartitionID); exists {
				items, measured = append(items, Item[int64, kafkaLag]{Key: store.KeyOf(t, mp), In: o.Committed}), append(measured, o)
			}
		}
	}
	_ = kafkaLagQuery.Run(ctx, r, items) // each item has its status
	for i, it := range items {
		if l := it.Out; it.Status == 0 {
			measured[i].Start, measured[i].End, measured[i].Waiting = int64(l.Start), int64(l.End), l.Waiting
		}
	}
}

func runKafkaLag(ctx context.Context, j *Job, committed int64) (kafkaLag, error) {
	if j.Part.Follows() && !j.Part.Sync(j.Syncing) {
		return kafkaLag{}, wire.ErrTransientNotAccepted // the end may be anywhere
	}
	start := j.Part.Stats().FirstOffset
	group := wire.Lag{Kind: wire.ConsumerKafkaGroup, Offset: uint64(max(committed, 0))}
	lags, err := j.Part.Lags(ctx, []wire.Lag{group}, 0, j.Store.NewBudget(nil))
	if err != nil {
		return kafkaLag{}, err
	}
	return kafkaLag{start, lags[0].End, lags[0].Waiting}, nil
}
