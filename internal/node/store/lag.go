package store

import (
	"context"
	"errors"

	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/wire"
)

// Lags completes the lags of the given consumers, and appends those of all consumers of a kind, 0 = none, that have an offset here.
func (p *Partition) Lags(ctx context.Context, lags []wire.Lag, kind wire.ConsumerKind, budget *Budget) ([]wire.Lag, error) {
	res, err := budget.Reserve(ctx, ShortPoll) // for one message at a time
	if err != nil {
		return nil, wire.ErrTransientNotAccepted
	}
	defer res.Cancel()
	if kind != 0 {
		for _, key := range p.machine.Consumers(kind) {
			lags = append(lags, wire.Lag{PartitionID: p.ID, Kind: kind, ID: key, Name: p.machine.ConsumerName(kind, key)})
		}
	}
	for i := range lags {
		if err := p.MeasureLag(ctx, &lags[i], &res); err != nil {
			return nil, err
		}
	}
	return lags, nil
}

// setPosition derives Next and End from the stored offset in l. It must not depend on what a read finds: a message that arrives
// after an empty read would count as consumed.
func setPosition(l *wire.Lag, stats partition.Stats) {
	l.Next = stats.FirstOffset
	if l.Kind == wire.ConsumerKafkaGroup {
		l.Next = min(max(l.Next, l.Offset), stats.NextOffset)
	} else if l.Stored {
		l.Next = min(max(l.Next, l.Offset+1), stats.NextOffset)
	}
	l.End = LagEnd(stats, l.Next)
}

// LagEnd returns the offset up to which the lag of a consumer at a position counts: the readable end, so that markers and open
// transactions are no lag, or the position if that is further on in the log.
func LagEnd(stats partition.Stats, position uint64) uint64 {
	return max(stats.Readable(), min(position, stats.NextOffset))
}

// MeasureLag fills in the position of the consumer that l names, and the age of its next message.
func (p *Partition) MeasureLag(ctx context.Context, l *wire.Lag, res *Reservation) error {
	if l.Kind != wire.ConsumerKafkaGroup { // whose offset comes from its coordinator
		l.Offset, l.Stored = p.machine.StoredOffset(l.Kind, l.ID)
	}
	if setPosition(l, p.machine.Stats()); l.Next == l.End {
		return nil
	}
	if remote := p.machine.Offloaded(); l.Next < remote.End() { // monitoring must not depend on the object store
		l.Waiting = p.ageOf(remote.EstimateTime(l.Next))
		return nil
	}
	l.Waiting = 1 // if the message is corrupt, has just been deleted, or follows much aborted data
	var next partition.PollResult
	defer next.Release()
	query := partition.PollQuery{Strategy: wire.FromOffset(l.Next), Count: 1, MaxBytes: res.Bytes}
	if err := p.Read(ctx, query, res, &next); err != nil {
		if code := p.reportReadError(err); code != wire.ErrCannotReadMessage && !errors.Is(err, partition.ErrSkipping) {
			return code
		}
	} else if next.Count > 0 {
		l.Waiting = p.ageOf(wire.Batch(next.Records()[0]).BaseTimestamp())
	} else if next.Next >= l.End && p.machine.Transactional() { // only hidden offsets precede an open transaction
		l.End, l.Waiting = l.Next, 0
	}
	return nil
}

// ageOf returns the age of a message in microseconds. It is at least 1, even if the primary's clock is ahead.
func (p *Partition) ageOf(appended uint64) uint64 {
	now := p.store.cfg.Clock.Now()
	return max(1, now-min(now, appended))
}

// KafkaGroupLag returns the number of messages from the offset of a Kafka group on, given the partition's statistics.
func KafkaGroupLag(l wire.Lag, stats partition.Stats) uint64 {
	setPosition(&l, stats)
	return l.Messages()
}

// GroupLag returns the number of messages that a consumer group has not committed, given the partition's statistics.
func (p *Partition) GroupLag(stats partition.Stats, id uint32) uint64 {
	var l wire.Lag
	l.Offset, l.Stored = p.machine.Offset(wire.ConsumerGroup, id)
	setPosition(&l, stats)
	return l.End - min(l.Next, l.End)
}
