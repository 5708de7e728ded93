package route

import (
	"context"
	"slices"

	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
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
		items := make([]Item[lagsRequest, wire.Lags], len(batch))
		for i, mp := range batch {
			known := wire.Lags{Lags: kafka[mp.ID]}
			for _, g := range groups {
				known.Lags = append(known.Lags, wire.Lag{PartitionID: mp.ID, Kind: wire.ConsumerGroup, ID: g.ID})
			}
			items[i].Key, items[i].In = store.KeyOf(t, mp), lagsRequest{kind, known}
		}
		if err := lagsQuery.Run(ctx, r, items); err != nil {
			return nil, err
		}
		for _, it := range items {
			if len(out.Lags) >= maxLags || text >= maxLagText {
				out.More = it.Key.ID
				return out, nil
			}
			out.Lags = append(out.Lags, it.Out.Lags...)
			for _, l := range kafka[it.Key.ID] {
				text += len(l.Name) + len(l.Metadata)
			}
		}
	}
	return out, nil
}

type lagsRequest struct {
	kind  wire.ConsumerKind // of the consumers to list
	known wire.Lags         // further ones
}

var lagsQuery = Query[lagsRequest, wire.Lags]{
	Kind: QueryLags, Effect: command.Read,
	Request: func(c *Coder, q *lagsRequest) {
		c.Fixed(&q.kind)
		c.Message(&q.known)
	},
	Reply: func(c *Coder, m *wire.Lags) { c.Message(m) },
}

func runLags(ctx context.Context, j *Job, q lagsRequest) (wire.Lags, error) {
	if j.Part.Follows() {
		j.Part.Sync(j.Syncing) // without a primary it reports local values
	}
	lags, err := j.Part.Lags(ctx, q.known.Lags, q.kind, j.Store.NewBudget(nil))
	return wire.Lags{Lags: lags}, err
}
