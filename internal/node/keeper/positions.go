package keeper

import (
	"context"
	"encoding/base64"
	"slices"

	"github.com/whippetmq/whippet/internal/node/queue"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/share"
	"github.com/whippetmq/whippet/internal/storage/tier"
	"github.com/whippetmq/whippet/wire"
)

// positionBatch is how many partitions are asked at a time.
const positionBatch = 4096

// samplePositions reads the positions of all tiered partitions. What a partition, a coordinator or a queue does not report is taken from
// the previous sample, and never counts as "no offset".
func samplePositions(ctx context.Context, cfg *Config, cat *metadata.Catalog, previous tier.Positions) tier.Positions {
	var keys []store.Key
	topics := slices.DeleteFunc(slices.Collect(cat.Topics()), func(t *metadata.Topic) bool { return !t.Tiered() })
	for _, t := range topics {
		keys = append(keys, store.KeysOf(t)...)
	}
	s := sample{current: tier.Positions{}, previous: previous}
	for batch := range slices.Chunk(keys, positionBatch) {
		items := positionQuery.Items(batch, route.None{})
		positionQuery.Report(ctx, cfg.Router, items)
		for _, it := range items {
			if it.Out != nil {
				s.current[it.Key.GroupID()] = it.Out
			}
		}
	}
	s.addKafkaOffsets(cfg.Router.KafkaOffsets(ctx, store.OffsetQuery{Sample: true}))
	for _, t := range topics {
		for _, subscription := range t.Subscriptions() {
			s.addQueue(ctx, cfg.Queues, queue.Subscribed{Topic: t, Subscription: subscription})
		}
	}
	for _, key := range keys {
		if id := key.GroupID(); s.current[id] == nil && previous[id] != nil {
			s.current[id] = previous[id]
		}
	}
	return s.current
}

// sample completes the positions that primaries have reported. Offsets are read after them, so those from after a purge are at worst
// attributed to the old generation, which a rebuild ignores.
type sample struct{ current, previous tier.Positions }

// inherit copies some offsets from a partition's previous position, which may be nil.
func inherit(at, previous *tier.Position, wanted func(wire.RestoredOffset) bool) {
	if previous == nil || previous.Floor.Generation != at.Floor.Generation {
		return
	}
	for _, o := range previous.Offsets {
		if wanted(o) {
			at.Offsets = append(at.Offsets, o)
		}
	}
}

func (s sample) addKafkaOffsets(offsets []store.KafkaOffset, incomplete error) {
	reported := map[string]bool{}
	for _, o := range offsets {
		l, at := o.Lag, s.current[o.Partition.GroupID()]
		if reported[l.Name] = true; at != nil && l.Stored {
			at.Offsets = append(at.Offsets, wire.RestoredOffset{Kind: l.Kind, Offset: l.Offset, Name: l.Name, Metadata: l.Metadata})
		}
	}
	if incomplete != nil {
		for id, at := range s.current {
			inherit(at, s.previous[id], func(o wire.RestoredOffset) bool { return o.Kind == wire.ConsumerKafkaGroup && !reported[o.Name] })
		}
	}
}

func (s sample) addQueue(ctx context.Context, queues *queue.Service, q queue.Subscribed) {
	var available []uint32
	for _, mp := range q.Topic.Partitions {
		if s.current[mp.Group()] != nil {
			available = append(available, mp.ID)
		}
	}
	exports, err := queues.Export(ctx, q, available...)
	for i, partition := range available {
		id, offset := q.Topic.Partitions[partition].Group(), wire.RestoredOffset{Kind: wire.ConsumerQueue, ID: uint32(q.ID), Name: q.Queue}
		at := s.current[id]
		if err == nil {
			if progress, err := share.ParseProgress(exports[i].Progress); err == nil {
				offset.Offset, offset.Metadata = progress.Start(), base64.StdEncoding.EncodeToString(exports[i].Progress)
				at.Offsets = append(at.Offsets, offset)
				continue
			}
		}
		inherit(at, s.previous[id], func(o wire.RestoredOffset) bool { return o.Kind == offset.Kind && o.ID == offset.ID })
	}
}
