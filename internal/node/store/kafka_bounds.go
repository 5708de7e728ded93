package store

import (
	"context"

	"github.com/whippetmq/whippet/internal/state/metadata"
)

// LogBounds are the offsets between which a Kafka consumer can be positioned.
type LogBounds struct {
	Start, End int64
	// AtTime is the first record at or after the requested time; End if there is none, or no time was requested.
	AtTime int64
}

// LogBounds reads the bounds on the primary. The time is that of Kafka's records, in milliseconds; negative = none.
func (p *Partition) LogBounds(ctx context.Context, t *metadata.Topic, timestamp int64) (LogBounds, error) {
	stats, err := p.primaryStats(ctx, t)
	b := LogBounds{int64(stats.FirstOffset), int64(stats.NextOffset), int64(stats.NextOffset)}
	if err != nil || timestamp < 0 {
		return b, err
	}
	var found ListedOffset
	err = AwaitLoads(ctx, p.store.TierReadTimeout(), func() error {
		found, err = p.SearchRecordTime(ctx, t, timestamp, ReadUncommitted, p.store.NewBudget(nil))
		return err
	})
	if err == nil && found.Offset >= 0 {
		b.AtTime = min(found.Offset, b.End)
	}
	return b, err
}
