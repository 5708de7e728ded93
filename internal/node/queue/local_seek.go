package queue

import (
	"context"
	"errors"
	"fmt"

	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/wire"
)

// seekAppendTime returns the first offset that was appended at or after a time in µs, or else the readable end.
func (p localPartition) seekAppendTime(ctx context.Context, at uint64) (uint64, error) {
	offset := p.Machine().Ends().Readable // before the search, so that no message falls between the two
	err := p.untilLoaded(ctx, func() error {
		first, err := p.firstMessage(ctx, wire.FromTimestamp(at))
		if first.time != 0 {
			offset = first.offset
		}
		return err
	})
	return offset, err
}

// seekRecordTime is seekAppendTime by the timestamps that Kafka's clients see. If ctx ends first, the next call continues the search.
func (p localPartition) seekRecordTime(ctx context.Context, at uint64) (uint64, error) {
	t, _, exists := p.Find(p.s.cfg.Store.Catalog())
	if !exists {
		return 0, wire.ErrTransientNotAccepted
	}
	offset := p.Machine().Ends().Readable
	err := p.awaitLoads(ctx, func() error {
		found, err := p.SearchRecordTime(ctx, t, int64(at/1000), store.ReadCommitted, p.s.cfg.Store.NewBudget(nil))
		if err == nil && found.Offset >= 0 {
			offset = uint64(found.Offset)
		}
		return err
	})
	if errors.Is(err, wire.ErrTransientNotCommitted) { // nothing has been proposed
		err = fmt.Errorf("the timestamps are still being indexed: %w", wire.ErrTransientNotAccepted)
	}
	return offset, err
}
