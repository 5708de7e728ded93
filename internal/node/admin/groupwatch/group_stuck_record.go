package groupwatch

import (
	"context"

	"golang.org/x/sync/errgroup"

	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/diagnosis"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/internal/storage/reader"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/wire"
)

// concurrentLookups is how many partitions are asked for a stuck record at once. Each of them reads its log.
const concurrentLookups = 8

// nextRecordCall takes an offset.
var nextRecordCall = route.PrimaryCall[uint64, diagnosis.RecordOffsets]{
	Code: cluster.CodeNextRecord, Effect: command.Read, Request: route.Fixed[uint64], Reply: route.Fixed[diagnosis.RecordOffsets],
}

// locateStuckRecords finds the record that each stuck reader does not get past, as far as the time allows.
func (s *Service) locateStuckRecords(ctx context.Context, cat *metadata.Catalog, readers []*diagnosis.Reader) {
	var calls errgroup.Group
	calls.SetLimit(concurrentLookups)
	for _, r := range readers {
		at, stuck := r.StuckAt()
		t := cat.KafkaTopic(r.Topic.Name)
		if !stuck || t == nil || ctx.Err() != nil {
			continue
		}
		mp, exists := t.Partition(at.Partition)
		if !exists {
			continue
		}
		leader := s.cfg.Router.Partition(store.KeyOf(t, mp)).Leader().Leader
		if leader != 0 {
			r.Leader = s.cfg.Peers.Name(leader)
		}
		calls.Go(func() error {
			found, err := nextRecordCall.Call(ctx, s.cfg.Router.Partition(store.KeyOf(t, mp)), at.Offset)
			if err == nil {
				r.Stuck = &found
			}
			return nil
		})
	}
	_ = calls.Wait() // no call returns an error
}

func (s *Service) serveNextRecord(ctx context.Context, part *store.Partition, from uint64) (found diagnosis.RecordOffsets, _ error) {
	res, err := s.cfg.Store.NewBudget(nil).Reserve(ctx, store.ShortPoll)
	if err != nil {
		return found, wire.ErrTransientNotAccepted
	}
	defer res.Cancel()
	var result partition.PollResult
	defer result.Release()
	read := func(q partition.PollQuery) error {
		return store.AwaitLoads(ctx, store.SyncWait, func() error {
			err := part.Read(ctx, q, &res, &result)
			if err != nil {
				return part.ReadStatus(err)
			}
			return nil
		})
	}
	err = read(partition.PollQuery{Strategy: wire.FromOffset(from), Count: 1, MaxBytes: 1})
	if err != nil {
		return found, err
	}
	if result.Count == 0 {
		return found, wire.ErrInvalidOffset
	}
	found = diagnosis.RecordOffsets{Committed: result.First, Uncommitted: result.First}
	// Any stored record before that one is a marker, or belongs to an aborted transaction.
	for from < found.Committed {
		err = read(partition.PollQuery{
			Strategy: wire.FromOffset(from), Count: 1, MaxBytes: 1, Isolation: partition.ReadUncommitted, Form: reader.AsStored,
		})
		if err != nil || result.Count == 0 {
			return found, err
		}
		first := result.Stored()[0]
		if first.Transactional && !record.IsMarker(first.Data) {
			found.Uncommitted = min(max(from, first.First()), found.Committed)
			break
		}
		from = max(from+1, first.Next())
	}
	return found, nil
}
