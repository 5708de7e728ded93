package route

import (
	"context"
	"errors"

	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/storage/segment"
	"github.com/whippetmq/whippet/wire"
)

// AwaitCut waits until the purge or segment deletion at a metadata index has taken effect in all of its partitions: on the local replica,
// or else on the primary. The cut is committed, so its outcome is unknown (57) unless a partition is lost.
func (r *Router) AwaitCut(ctx context.Context, op wire.Operation, body []byte, index uint64) error {
	if !r.cfg.Store.Metadata().AwaitApplied(ctx, index) {
		return wire.ErrTransientNotCommitted
	}
	var keys []store.Key
	cat := r.cfg.Store.Catalog()
	if op == wire.OpDeleteSegments {
		if k, _, exists := store.Truncation(cat, body); exists {
			keys = append(keys, k)
		}
	} else {
		for t := range cat.Topics() {
			if t.Purged == index {
				keys = append(keys, store.KeysOf(t)...)
			}
		}
	}
	if err := r.query(ctx, queryCut, itemsOf(keys, false)); err == nil || errors.Is(err, ErrLost) {
		return err
	}
	return wire.ErrTransientNotCommitted
}

func runCut(ctx context.Context, j *queryJob) ([]byte, error) {
	if !j.part.AwaitCut(ctx) {
		return nil, wire.ErrTransientNotAccepted
	}
	return nil, nil
}

// Holders returns the consumers that keep retention from deleting messages of a topic. It fails if a partition cannot be reached.
func (r *Router) Holders(ctx context.Context, t *metadata.Topic) (*wire.Holders, error) {
	ctx, cancel := context.WithTimeout(ctx, store.StartWait)
	defer cancel()
	items := itemsOf(store.KeysOf(t), false)
	if err := r.query(ctx, querySizes, items); err != nil {
		return nil, err
	}
	for i, excess := range r.cfg.Store.Excess(t, sizesOf(items)) {
		items[i].args = le.AppendUint64(nil, excess)
	}
	if err := r.query(ctx, queryHolders, items); err != nil {
		return nil, err
	}
	all := new(wire.Holders)
	for _, it := range items {
		var m wire.Holders
		if it.status == 0 && m.Decode(it.result) != nil {
			return nil, wire.ErrInvalidCommand
		}
		all.Holders = append(all.Holders, m.Holders...)
	}
	return all, nil
}

// runHolders takes the partition's excess u64, and returns a wire.Holders.
func runHolders(j *queryJob) ([]byte, error) {
	if len(j.args) != 8 {
		return nil, wire.ErrInvalidCommand
	}
	return (&wire.Holders{Holders: j.part.Holders(j.topic, le.Uint64(j.args))}).Append(nil), nil
}

// appendSizes encodes what size limits need to know: the next offset u64 and the data bytes u64 of each segment.
func appendSizes(dst []byte, segs []segment.Info) []byte {
	for _, s := range segs {
		dst = le.AppendUint64(le.AppendUint64(dst, s.NextOffset), uint64(s.DataBytes))
	}
	return dst
}

func sizesOf(items []*queryItem) [][]segment.Info {
	sizes := make([][]segment.Info, len(items))
	for i, it := range items {
		for b := it.result; it.status == 0 && len(b) >= 16; b = b[16:] {
			sizes[i] = append(sizes[i], segment.Info{NextOffset: le.Uint64(b), DataBytes: int64(le.Uint64(b[8:]))})
		}
	}
	return sizes
}

// runSealedEnd takes the number of segments u32, and returns a metadata.SealedEnd.
func runSealedEnd(ctx context.Context, j *queryJob) ([]byte, error) {
	if len(j.args) != 4 {
		return nil, wire.ErrInvalidCommand
	}
	end, err := j.part.SealedEnd(ctx, j.topic, le.Uint32(j.args))
	return appendFixed(nil, end), err
}

// remoteStore implements store.Remote.
type remoteStore struct{ r *Router }

// Sizes implements store.Remote.
func (s remoteStore) Sizes(ctx context.Context, parts []store.Key) [][]segment.Info {
	items := itemsOf(parts, true)
	_ = s.r.query(ctx, querySizes, items) // optional items do not fail
	return sizesOf(items)
}

// CheckRetention implements store.Remote.
func (s remoteStore) CheckRetention(ctx context.Context, parts []store.Key) {
	_ = s.r.query(ctx, queryCheckRetention, itemsOf(parts, true)) // a node that misses it checks within its retention interval
}

// SealedEnd implements store.Remote.
func (s remoteStore) SealedEnd(ctx context.Context, part store.Key, segments uint32) (end metadata.SealedEnd, err error) {
	it := &queryItem{key: part, args: le.AppendUint32(nil, segments)}
	if err := s.r.query(ctx, querySealedEnd, []*queryItem{it}); err != nil {
		return end, err
	}
	d := decoder{rest: it.result}
	d.fixed(&end)
	return end, d.status()
}
