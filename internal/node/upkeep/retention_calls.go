package route

import (
	"context"
	"errors"

	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/storage/segment"
	"github.com/whippetmq/whippet/wire"
)

var (
	cutQuery            = Query[None, None]{Kind: QueryCut, Effect: command.Read, Request: Empty, Reply: Empty, replica: avoidFull}
	checkRetentionQuery = Query[None, None]{Kind: QueryCheckRetention, Effect: command.Read, Request: Empty, Reply: Empty}
	// sizesQuery returns only what size limits need to know.
	sizesQuery = Query[None, []segment.Info]{
		Kind: QuerySizes, Effect: command.Read, Request: Empty,
		Reply: func(c *Coder, segments *[]segment.Info) {
			List(c, segments, func(c *Coder, s *segment.Info) { c.Fixed(&s.NextOffset, &s.DataBytes) })
		},
	}
	sealedEndQuery = Query[uint32, metadata.SealedEnd]{
		Kind: QuerySealedEnd, Effect: command.Read, Primary: true, Request: Fixed[uint32], Reply: Fixed[metadata.SealedEnd],
		replica: avoidStarting, // its start may need the space that the deletion frees
	}
)

func handleRetentionQueries(r *Router) {
	cutQuery.Handle(r, func(ctx context.Context, j *Job, _ None) (None, error) {
		if !j.Part.AwaitCut(ctx) {
			return None{}, wire.ErrTransientNotAccepted
		}
		return None{}, nil
	})
	checkRetentionQuery.Handle(r, func(_ context.Context, j *Job, _ None) (None, error) {
		j.Part.Recheck()
		return None{}, nil
	})
	sizesQuery.Handle(r, func(_ context.Context, j *Job, _ None) ([]segment.Info, error) { return j.Part.Sizes(j.Topic), nil })
	sealedEndQuery.Handle(r, func(ctx context.Context, j *Job, segments uint32) (metadata.SealedEnd, error) {
		return j.Part.SealedEnd(ctx, j.Topic, segments)
	})
}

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
	if err := cutQuery.Run(ctx, r, cutQuery.Items(keys, None{})); err == nil || errors.Is(err, ErrLost) {
		return err
	}
	return wire.ErrTransientNotCommitted
}

// Excess is [store.Store.Excess] with the sizes of all partitions of a topic. It fails if one cannot be reached.
func (r *Router) Excess(ctx context.Context, t *metadata.Topic) ([]uint64, error) {
	items := sizesQuery.Items(store.KeysOf(t), None{})
	if err := sizesQuery.Run(ctx, r, items); err != nil {
		return nil, err
	}
	return r.cfg.Store.Excess(t, sizesOf(items)), nil
}

func sizesOf(items []Item[None, []segment.Info]) [][]segment.Info {
	sizes := make([][]segment.Info, len(items))
	for i, it := range items {
		sizes[i] = it.Out
	}
	return sizes
}

// remoteStore implements store.Remote.
type remoteStore struct{ r *Router }

// Sizes implements store.Remote.
func (s remoteStore) Sizes(ctx context.Context, parts []store.Key) [][]segment.Info {
	items := sizesQuery.Items(parts, None{})
	sizesQuery.Try(ctx, s.r, items)
	return sizesOf(items)
}

// CheckRetention implements store.Remote.
func (s remoteStore) CheckRetention(ctx context.Context, parts []store.Key) {
	checkRetentionQuery.Try(ctx, s.r, checkRetentionQuery.Items(parts, None{})) // a node that misses it checks within its retention interval
}

// SealedEnd implements store.Remote.
func (s remoteStore) SealedEnd(ctx context.Context, part store.Key, segments uint32) (metadata.SealedEnd, error) {
	return sealedEndQuery.One(ctx, s.r, part, segments)
}
