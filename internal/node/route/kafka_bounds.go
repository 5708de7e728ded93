package route

import (
	"context"

	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// LogBounds is [store.Partition.LogBounds] on the primary, wherever that is.
func (r *Router) LogBounds(ctx context.Context, t *metadata.Topic, mp metadata.Partition, timestamp int64) (b store.LogBounds, err error) {
	part := r.Partition(store.KeyOf(t, mp))
	req := r.clientRequest(part, store.Origin{}, cluster.CodeLogBounds, 0, appendFixed(nil, timestamp))
	reply, code := r.retry(ctx, call{
		group: part, need: ReadyLeader, request: req, effect: command.Read,
		local: func() bool {
			err = wire.ErrTransientNotAccepted
			if local := part.Local(); local != nil {
				b, err = local.LogBounds(ctx, t, timestamp)
			}
			return wire.StatusOf(err) != wire.ErrTransientNotAccepted
		},
	})
	switch {
	case code != 0:
		return b, code
	case reply != nil:
		d := decoder{rest: reply.Payload}
		d.fixed(&b)
		return b, d.status()
	}
	return b, err
}

func (r *Router) serveLogBounds(ctx context.Context, req *cluster.Request) *cluster.Reply {
	var timestamp int64
	d := decoder{rest: req.Body}
	if d.fixed(&timestamp); d.err != nil {
		return invalidRequest()
	}
	part, rejected := r.ledPartition(ctx, req)
	if rejected != nil {
		return rejected
	}
	t, _, exists := part.Key.Find(r.cfg.Store.Catalog())
	if !exists {
		return &cluster.Reply{Status: wire.ErrResourceNotFound}
	}
	b, err := part.LogBounds(ctx, t, timestamp)
	if err != nil {
		return rejection(part, err)
	}
	return &cluster.Reply{Payload: appendFixed(nil, b)}
}

// kafkaLag is the result of queryKafkaLag, whose argument is a committed offset i64.
type kafkaLag struct{ Start, End, Waiting uint64 }

// MeasureKafkaOffsets fills in the log start, the end and the lag time of offsets. They stay unknown for a partition that does not answer
// before ctx ends.
func (r *Router) MeasureKafkaOffsets(ctx context.Context, offsets []wire.KafkaGroupOffset) {
	cat := r.cfg.Store.Catalog()
	var items []*queryItem
	var measured []*wire.KafkaGroupOffset
	for i := range offsets {
		o := &offsets[i]
		if t := cat.KafkaTopic(o.Topic); t != nil {
			if mp, exists := t.Partition(o.PartitionID); exists {
				items, measured = append(items, &queryItem{key: store.KeyOf(t, mp), args: appendFixed(nil, o.Committed)}), append(measured, o)
			}
		}
	}
	_ = r.query(ctx, queryKafkaLag, items) // each item has its status
	for i, it := range items {
		var l kafkaLag
		d := decoder{rest: it.result}
		if d.fixed(&l); it.status == 0 && d.err == nil {
			measured[i].Start, measured[i].End, measured[i].Waiting = int64(l.Start), int64(l.End), l.Waiting
		}
	}
}

func runKafkaLag(ctx context.Context, j *queryJob) ([]byte, error) {
	var committed int64
	d := decoder{rest: j.args}
	if d.fixed(&committed); d.err != nil {
		return nil, d.status()
	}
	if j.part.Follows() && !j.part.Sync(j.syncing) {
		return nil, wire.ErrTransientNotAccepted // the end may be anywhere
	}
	start := j.part.Stats().FirstOffset
	group := wire.Lag{Kind: wire.ConsumerKafkaGroup, Offset: uint64(max(committed, 0))}
	lags, err := j.part.Lags(ctx, []wire.Lag{group}, 0, j.r.cfg.Store.NewBudget(nil))
	if err != nil {
		return nil, err
	}
	return appendFixed(nil, kafkaLag{start, lags[0].End, lags[0].Waiting}), nil
}
