package route

import (
	"context"
	"errors"

	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/share"
	"github.com/whippetmq/whippet/wire"
)

// maxImportBytes is the size after which a query takes no further partition.
const maxImportBytes = 4 << 20

func (s Subscribed) queryItem(partition uint32, more ...byte) (*queryItem, error) {
	mp, ok := s.Topic.Partition(partition)
	if !ok {
		return nil, wire.ErrPartitionNotFound
	}
	return &queryItem{key: store.KeyOf(s.Topic, mp), args: append(le.AppendUint64(nil, s.ID), more...)}, nil
}

// transferQueue runs an export or an import, which fails unless every partition has answered.
func (r *Router) transferQueue(ctx context.Context, kind queryKind, items []*queryItem) error {
	if !r.cfg.Store.Catalog().Supports(metadata.PortableQueues) {
		return wire.ErrFeatureUnavailable
	}
	ctx, cancel := context.WithTimeout(ctx, store.CommitWait)
	defer cancel()
	_ = r.query(ctx, kind, items) // which ignores deleted partitions
	for _, it := range items {
		if it.status != 0 {
			return it.status
		}
	}
	return nil
}

// ExportQueue returns the state of a queue in each of some partitions.
func (r *Router) ExportQueue(ctx context.Context, s Subscribed, partitions ...uint32) (_ []store.QueueExport, err error) {
	items, exports := make([]*queryItem, len(partitions)), make([]store.QueueExport, len(partitions))
	for i, id := range partitions {
		if items[i], err = s.queryItem(id); err != nil {
			return nil, err
		}
	}
	if err := r.transferQueue(ctx, queryQueueExport, items); err != nil {
		return nil, err
	}
	for i, it := range items {
		d := decoder{rest: it.result}
		d.fixed(&exports[i].HasWorkers)
		if exports[i].Progress = d.block(); d.err != nil {
			return nil, d.status()
		}
	}
	return exports, nil
}

func runQueueExport(ctx context.Context, j *queryJob) ([]byte, error) {
	q, _, err := j.openQueue(ctx)
	if err != nil {
		return nil, err
	}
	export, err := q.Export()
	if err != nil {
		return nil, err
	}
	return appendBlock(appendFixed(nil, export.HasWorkers), export.Progress), nil
}

// ImportQueue imports the progress of a queue, given by partition. A field of the result is set if it is for any partition. After an
// error some partitions may have been imported; repeating it is harmless.
func (r *Router) ImportQueue(
	ctx context.Context, s Subscribed, mode store.ImportMode, imports map[uint32]store.QueueImport,
) (all store.ImportResult, _ error) {
	var items []*queryItem
	sent, size := 0, 0
	for id, in := range imports {
		it, err := s.queryItem(id, in.Progress.Append(le.AppendUint64([]byte{byte(mode)}, in.LogStart))...)
		if err != nil {
			return all, err
		}
		if items, size = append(items, it), size+len(it.args); size < maxImportBytes && len(items) < len(imports) {
			continue
		}
		if err := r.transferQueue(ctx, queryQueueImport, items[sent:]); err != nil {
			return all, err
		}
		sent, size = len(items), 0
	}
	for _, it := range items {
		one, d := store.ImportResult{}, decoder{rest: it.result}
		if d.fixed(&one); d.err != nil {
			return all, d.status()
		}
		all.Differs, all.Local = all.Differs || one.Differs, all.Local || one.Local
	}
	return all, nil
}

func runQueueImport(ctx context.Context, j *queryJob) ([]byte, error) {
	q, args, err := j.openQueue(ctx)
	if err != nil {
		return nil, err
	}
	var mode store.ImportMode
	in, d := store.QueueImport{}, decoder{rest: args}
	d.fixed(&mode)
	d.fixed(&in.LogStart)
	if in.Progress, err = share.ParseProgress(d.rest); err != nil || d.err != nil {
		return nil, wire.ErrInvalidCommand
	}
	switch result, err := q.Import(ctx, mode, in); {
	case errors.Is(err, wire.ErrTransientNotCommitted):
		return nil, wire.ErrTransientNotAccepted // so that it is repeated
	case err != nil:
		return nil, err
	default:
		return appendFixed(nil, result), nil
	}
}
