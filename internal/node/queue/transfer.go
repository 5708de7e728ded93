package queue

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/share"
	"github.com/whippetmq/whippet/wire"
)

// maxImportBytes is the size after which a query takes no further partition.
const maxImportBytes = 4 << 20

type importRequest struct {
	subscription uint64
	mode         ImportMode
	logStart     uint64
	progress     []byte // a share.Progress
}

var (
	exportQuery = route.Query[uint64, Export]{
		Kind: route.QueryQueueExport, Effect: command.Read, Primary: true, Request: route.Fixed[uint64],
		Reply: func(c *route.Coder, e *Export) {
			c.Fixed(&e.HasWorkers)
			c.Block(func() { c.Bytes(&e.Progress) })
		},
	}
	importQuery = route.Query[importRequest, ImportResult]{
		Kind: route.QueryQueueImport, Effect: command.Idempotent, Primary: true, Reply: route.Fixed[ImportResult],
		Request: func(c *route.Coder, q *importRequest) {
			c.Fixed(&q.subscription, &q.mode, &q.logStart)
			c.Bytes(&q.progress)
		},
	}
)

// transfer runs an export or an import, with one request for each partition. It fails unless all have answered.
func transfer[In, Out any](
	ctx context.Context, s *Service, query *route.Query[In, Out], t *metadata.Topic, partitions []uint32, requests []In,
) ([]Out, error) {
	items, results := make([]route.Item[In, Out], len(partitions)), make([]Out, len(partitions))
	for i, id := range partitions {
		mp, ok := t.Partition(id)
		if !ok {
			return nil, wire.ErrPartitionNotFound
		}
		items[i].Key, items[i].In = store.KeyOf(t, mp), requests[i]
	}
	ctx, cancel := context.WithTimeout(ctx, store.CommitWait)
	defer cancel()
	_ = query.Run(ctx, s.cfg.Router, items) // which ignores deleted partitions
	for i, it := range items {
		if results[i] = it.Out; it.Status != 0 {
			return nil, it.Status
		}
	}
	return results, nil
}

// Export returns the state of a queue in each of some partitions.
func (s *Service) Export(ctx context.Context, sub Subscribed, partitions ...uint32) ([]Export, error) {
	return transfer(ctx, s, &exportQuery, sub.Topic, partitions, slices.Repeat([]uint64{sub.ID}, len(partitions)))
}

func (s *Service) runExport(ctx context.Context, j *route.Job, subscription uint64) (Export, error) {
	q, err := s.openQueue(ctx, j, subscription)
	if err != nil {
		return Export{}, err
	}
	return q.Export()
}

// Import imports the progress of a queue, given by partition. A field of the result is set if it is for any partition. After an error
// some partitions may have been imported; repeating it is harmless.
func (s *Service) Import(
	ctx context.Context, sub Subscribed, mode ImportMode, imports map[uint32]Import,
) (all ImportResult, _ error) {
	for partitions := slices.Sorted(maps.Keys(imports)); len(partitions) > 0; {
		var requests []importRequest
		for size := 0; size < maxImportBytes && len(requests) < len(partitions); {
			in := imports[partitions[len(requests)]]
			progress := in.Progress.Append(nil)
			requests, size = append(requests, importRequest{sub.ID, mode, in.LogStart, progress}), size+len(progress)
		}
		results, err := transfer(ctx, s, &importQuery, sub.Topic, partitions[:len(requests)], requests)
		if err != nil {
			return ImportResult{}, err
		}
		for _, one := range results {
			all.Differs, all.Local = all.Differs || one.Differs, all.Local || one.Local
		}
		partitions = partitions[len(requests):]
	}
	return all, nil
}

func (s *Service) runImport(ctx context.Context, j *route.Job, in importRequest) (none ImportResult, _ error) {
	q, err := s.openQueue(ctx, j, in.subscription)
	if err != nil {
		return none, err
	}
	progress, err := share.ParseProgress(in.progress)
	if err != nil {
		return none, wire.ErrInvalidCommand
	}
	result, err := q.Import(ctx, in.mode, Import{LogStart: in.logStart, Progress: progress})
	if errors.Is(err, wire.ErrTransientNotCommitted) {
		return none, wire.ErrTransientNotAccepted // so that it is repeated
	}
	return result, err
}
