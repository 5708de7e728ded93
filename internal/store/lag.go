package store

import (
	"context"

	"github.com/whippetmq/whippet/internal/metadata"
	"github.com/whippetmq/whippet/internal/partition"
	"github.com/whippetmq/whippet/wire"
)

// maxLags is the number of entries after which a reply ends with the current partition.
const maxLags = 1 << 14

// maxLagText is the same for the names and metadata of Kafka groups, in bytes.
const maxLagText = 1 << 20

// Lags returns the lag of every consumer of a topic, or of its external or Kafka groups, from the partition with id q.First on.
func (s *Store) Lags(ctx context.Context, t *metadata.Topic, q *wire.GetLags, budget *Budget) (wire.Reply, error) {
	res, err := budget.Reserve(ctx, ShortPoll) // for one message at a time
	if err != nil {
		return nil, wire.ErrTransientNotAccepted
	}
	defer res.Cancel()
	syncing, cancel := context.WithTimeout(ctx, SyncWait) // for all partitions together; those without a primary report local values
	defer cancel()
	var out wire.Lags
	groups, kind := t.Groups(), wire.ConsumerSingle
	if q.External {
		groups, kind = nil, wire.ConsumerExternalGroup
	}
	var kafka map[uint32][]wire.Lag
	if q.Kafka {
		groups = nil
		if kafka, err = s.kafkaLags(ctx, t); err != nil || len(kafka) == 0 {
			return &out, err
		}
	}
	text := 0
	for _, mp := range t.Partitions[min(int64(q.First), int64(len(t.Partitions))):] {
		if len(out.Lags) >= maxLags || text >= maxLagText {
			out.More = mp.ID
			break
		}
		part := s.Partition(t, mp)
		if part == nil {
			continue
		}
		if !part.AwaitStart(ctx, StartWait) {
			return nil, wire.ErrTransientNotAccepted
		}
		if part.Follows() {
			part.Sync(syncing)
		}
		from := len(out.Lags)
		for _, g := range groups {
			out.Lags = append(out.Lags, wire.Lag{PartitionID: mp.ID, Kind: wire.ConsumerGroup, ID: g.ID})
		}
		for _, l := range kafka[mp.ID] {
			out.Lags, text = append(out.Lags, l), text+len(l.Name)+len(l.Metadata)
		}
		if !q.Kafka {
			for _, key := range part.machine.Consumers(kind) {
				out.Lags = append(out.Lags, wire.Lag{PartitionID: mp.ID, Kind: kind, ID: key, Name: part.machine.ConsumerName(kind, key)})
			}
		}
		for i := range out.Lags[from:] {
			if err := part.MeasureLag(ctx, &out.Lags[from+i], &res); err != nil {
				return nil, err
			}
		}
	}
	return &out, nil
}

// setPosition derives Next and End from the stored offset in l. It must not depend on what a read finds: a message that arrives
// after an empty read would count as consumed.
func setPosition(l *wire.Lag, stats partition.Stats) {
	l.Next, l.End = stats.FirstOffset, stats.NextOffset
	if l.Kind == wire.ConsumerKafkaGroup {
		l.Next = min(max(l.Next, l.Offset), l.End)
	} else if l.Stored {
		l.Next = min(max(l.Next, l.Offset+1), l.End)
	}
}

// MeasureLag fills in the position of the consumer that l names, and the age of its next message.
func (p *Partition) MeasureLag(ctx context.Context, l *wire.Lag, res *Reservation) error {
	if l.Kind != wire.ConsumerKafkaGroup { // whose offset comes from its coordinator
		l.Offset, l.Stored = p.machine.StoredOffset(l.Kind, l.ID)
	}
	if setPosition(l, p.machine.Stats()); l.Next == l.End {
		return nil
	}
	l.Waiting = 1 // if the message is corrupt, or has just been deleted
	var next partition.PollResult
	defer next.Release()
	query := partition.PollQuery{Strategy: wire.FromOffset(l.Next), Count: 1, MaxBytes: res.Bytes}
	if err := p.readLog(ctx, query, res, &next); err != nil {
		if code := p.reportReadError(err); code != wire.ErrCannotReadMessage {
			return code
		}
	} else if next.Count > 0 {
		now := p.store.cfg.Clock.Now()
		l.Waiting = max(1, now-min(now, wire.Batch(next.Records()[0]).BaseTimestamp())) // the primary's clock may be ahead
	}
	return nil
}

// KafkaGroupLag returns the number of messages from the offset of a Kafka group on.
func (p *Partition) KafkaGroupLag(l wire.Lag) uint64 {
	setPosition(&l, p.machine.Stats())
	return l.Messages()
}

// GroupLag returns the number of messages that a consumer group has not committed, given the partition's statistics.
func (p *Partition) GroupLag(stats partition.Stats, id uint32) uint64 {
	var l wire.Lag
	l.Offset, l.Stored = p.machine.Offset(wire.ConsumerGroup, id)
	setPosition(&l, stats)
	return l.End - min(l.Next, l.End)
}
