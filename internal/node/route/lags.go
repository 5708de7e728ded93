package route

import (
	"context"
	"slices"

	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

const (
	// maxLags is the number of entries after which a reply ends with the current partition.
	maxLags = 1 << 14
	// maxLagText is the same for the names and metadata of Kafka groups, in bytes.
	maxLagText = 1 << 20
	// lagBatch is how many partitions are measured at a time.
	lagBatch = 64
)

// Lags returns the lag of every consumer of a topic, or of its external or Kafka groups, from the partition with id q.First on. It fails
// if a partition or a coordinator cannot be reached.
func (r *Router) Lags(ctx context.Context, t *metadata.Topic, q *wire.GetLags) (*wire.Lags, error) {
	out := new(wire.Lags)
	groups, kind := t.Groups(), wire.ConsumerSingle
	kafka := map[uint32][]wire.Lag{}
	switch {
	case q.Kafka:
		offsets, err := r.KafkaOffsets(ctx, t)
		if err != nil || len(offsets) == 0 {
			return out, err
		}
		for _, o := range offsets {
			kafka[o.Partition.ID] = append(kafka[o.Partition.ID], o.Lag)
		}
		groups, kind = nil, 0
	case q.External:
		groups, kind = nil, wire.ConsumerExternalGroup
	}
	ctx, cancel := context.WithTimeout(ctx, store.CommitWait)
	defer cancel()
	text := 0
	for batch := range slices.Chunk(t.Partitions[min(int64(q.First), int64(len(t.Partitions))):], lagBatch) {
		items := make([]*queryItem, len(batch))
		for i, mp := range batch {
			known := wire.Lags{Lags: kafka[mp.ID]}
			for _, g := range groups {
				known.Lags = append(known.Lags, wire.Lag{PartitionID: mp.ID, Kind: wire.ConsumerGroup, ID: g.ID})
			}
			items[i] = &queryItem{key: store.KeyOf(t, mp), args: known.Append([]byte{byte(kind)})}
		}
		if err := r.query(ctx, queryLags, items); err != nil {
			return nil, err
		}
		for _, it := range items {
			if len(out.Lags) >= maxLags || text >= maxLagText {
				out.More = it.key.ID
				return out, nil
			}
			var measured wire.Lags
			if it.status == 0 && measured.Decode(it.result) != nil {
				return nil, wire.ErrInvalidCommand
			}
			out.Lags = append(out.Lags, measured.Lags...)
			for _, l := range kafka[it.key.ID] {
				text += len(l.Name) + len(l.Metadata)
			}
		}
	}
	return out, nil
}

// runLags takes the kind of consumers to list u8, and a wire.Lags with further ones. It returns a wire.Lags.
func runLags(ctx context.Context, j *queryJob) (_ []byte, err error) {
	var m wire.Lags
	if len(j.args) == 0 || m.Decode(j.args[1:]) != nil {
		return nil, wire.ErrInvalidCommand
	}
	if j.part.Follows() {
		j.part.Sync(j.syncing) // without a primary it reports local values
	}
	if m.Lags, err = j.part.Lags(ctx, m.Lags, wire.ConsumerKind(j.args[0]), j.r.cfg.Store.NewBudget(nil)); err != nil {
		return nil, err
	}
	return m.Append(nil), nil
}
