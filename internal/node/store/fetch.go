package store

import (
	"context"
	"errors"
	"math"

	"github.com/whippetmq/whippet/internal/protocol/recordbatch"
	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/internal/storage/reader"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/storage/tier"
	"github.com/whippetmq/whippet/wire"
)

// Isolation is the isolation level of a Kafka consumer: ReadCommitted or ReadUncommitted.
type Isolation = partition.Isolation

// The isolation levels of Kafka's protocol.
const (
	ReadCommitted   = partition.ReadCommitted
	ReadUncommitted = partition.ReadUncommitted
)

// Fetched is the result of a fetch. It borrows memory until Release, after which it can be reused.
type Fetched struct {
	// Wrapped is set by the caller to get each record in a recordbatch.Wrapper. Release does not change it.
	Wrapped bool
	// Compress is set likewise by a caller that sends the batches over the network. It applies to compacted records.
	Compress bool
	// Join is set likewise by a caller that does not look into the batches. An element of Batches may then hold several.
	Join bool
	// AsFollower is set likewise by a caller that has checked that this follower may be read. All offsets are then those that it has applied.
	AsFollower bool

	// Batches are whole Kafka batches. The first has the first message from the requested offset on, and may begin before it.
	// Batches of compacted records have offset gaps, and never begin before it.
	Batches [][]byte
	Size    int // of all batches
	Saved   int // by compressing compacted records
	// Count is the number of records from the requested offset on, without markers, and Next the offset after the last batch.
	Count uint32
	Next  int64
	// LogStart is the offset of the oldest message, and HighWatermark that of the next one to be committed.
	LogStart, HighWatermark uint64
	// LastStable is the first offset of the oldest open transaction, or HighWatermark.
	LastStable uint64
	// Aborts are, with ReadCommitted, the aborted transactions that may have batches in the result, by first offset.
	Aborts []txn.Abort
	End    End // before the read

	from int64 // the requested offset
	read Polled
}

// Release returns the borrowed memory.
func (f *Fetched) Release() {
	f.read.Release()
	clear(f.Batches)
	f.Batches, f.Size, f.LogStart, f.HighWatermark, f.End = f.Batches[:0], 0, 0, 0, End{}
	f.Saved, f.Count, f.Next, f.LastStable, f.Aborts = 0, 0, 0, 0, nil
}

// Fetch reads committed messages on the primary as Kafka batches: up to maxBytes, but at least one batch. It does not wait for messages.
// It returns only the positions if maxBytes is not positive or the budget is used up, and also with wire.ErrInvalidOffset, which means
// that the offset is out of range, and with ErrLoading. t is the partition's topic.
//
// With [Fetched.AsFollower] it can fail with ErrBehind, and wire.ErrInvalidOffset says nothing about the primary's log.
func (p *Partition) Fetch(
	ctx context.Context, t *metadata.Topic, offset uint64, maxBytes int, level Isolation, budget *Budget, out *Fetched,
) error {
	out.Release()
	stats, err := p.fetchStats(ctx, t, out.AsFollower)
	if err != nil {
		return err
	}
	gapEnd := p.machine.GapEnd()
	ends := p.endsOf(stats)
	out.LogStart, out.HighWatermark, out.LastStable = stats.FirstOffset, ends.Next, ends.Stable
	out.End = End{Key: p.Key, Part: p, next: ends.Of(level), level: level, topic: t, follower: out.AsFollower}
	switch {
	case out.AsFollower && p.precedes(stats, t, offset):
		return ErrBehind
	case offset > out.HighWatermark && offset <= gapEnd:
		out.awaitGap(offset)
		return nil
	case offset < out.LogStart || offset > out.HighWatermark:
		return wire.ErrInvalidOffset
	// One request reads many partitions before its reply is written, so waiting for the client's own budget would never end.
	case offset >= out.End.next, maxBytes <= 0, budget.held.Load() >= MaxUnwritten:
		return nil
	}
	if out.Compress && !out.Wrapped {
		p.sampleCodec(ctx, offset, budget)
	}
	maxBytes = min(maxBytes, MaxUnwritten)
	res, err := budget.Reserve(ctx, maxBytes+out.headerAllowance(maxBytes, budget))
	if err != nil {
		return err
	}
	read := &out.read
	query := storedQuery(wire.FromOffset(offset), min(maxBytes, res.Bytes), level)
	query.KeepCompressed, query.Join, query.HeaderAllowance = out.Wrapped, out.Join && !out.Wrapped, res.Bytes-query.MaxBytes
	if err = p.Read(ctx, query, &res, &read.PollResult); err != nil {
		out.End.loading, _ = errors.AsType[*tier.Pending](err)
		err = p.ReadStatus(err)
	} else {
		switch {
		case p.machine.Generation() != stats.Generation:
			err = wire.ErrTransientNotAccepted // purged during the read
		case out.AsFollower && p.Compacted():
			err = wire.ErrTransientNotAccepted
		case (read.Count == 0 || read.First > offset) && p.machine.Stats().FirstOffset > offset:
			err = wire.ErrInvalidOffset // trimmed during the read; other gaps are compaction's
		case read.Count == 0 && !p.machine.Transactional():
			err = wire.ErrInvalidOffset // the rest of the log was lost
		}
	}
	if err != nil {
		res.Cancel()
		read.Release()
		return err
	}
	out.HighWatermark, out.LastStable, out.Aborts, out.from = read.NextOffset, read.Stable, read.Aborts, int64(offset)
	res.Charge(read, false) // the caller counts what it delivers: it may discard the result, or read again
	converted := int64(out.convert(p.compactedCodec(out)))
	if read.Count == 0 && read.Next > offset { // a consumer advances only by what it gets
		gap := recordbatch.AppendMarker(nil, recordbatch.Marker{Offset: int64(read.Next - 1), Timestamp: -1, LeaderEpoch: -1, Commit: true})
		out.addBatch(gap)
	}
	read.charged += converted
	budget.add(converted)
	return nil
}

// headerAllowance returns the memory for the log's headers, which are read but not sent. That of the smallest batch has almost four times
// its size. The allowance never makes the node's account scarce.
func (f *Fetched) headerAllowance(maxBytes int, budget *Budget) int {
	if f.Wrapped {
		return 0
	}
	spare := int(budget.account.Size/4 - budget.account.Used())
	return max(0, min(4*maxBytes, min(MaxUnwritten, spare)-maxBytes))
}

// convert fills Batches from the stored records, and returns how much memory that took. Packed records are not copied.
func (f *Fetched) convert(compacted recordbatch.Codec) int {
	if f.Wrapped {
		return f.wrap()
	}
	converted := make([]byte, 0, f.unpackedBytes()) // usually enough: they have the larger headers
	for stored := f.read.Stored(); len(stored) > 0; {
		switch r, at := stored[0], len(converted); {
		case r.Joined > 0:
			stored = stored[1:]
			f.Batches, f.Size, f.Count = append(f.Batches, r.Batches), f.Size+len(r.Batches), f.Count+r.Joined
			f.Next = recordbatch.Batch(r.Batches).BaseOffset() + int64(r.Joined)
		case r.Compacted:
			converted, stored = f.joinCompacted(converted, stored, compacted)
		case record.IsPacked(r.Data):
			stored = stored[1:]
			f.addBatch(r.Data[record.HeaderSize:])
		default:
			converted, stored = AppendConverted(converted, r), stored[1:]
			f.addBatch(converted[at:])
		}
	}
	return cap(converted)
}

func (f *Fetched) addBatch(batch recordbatch.Batch) {
	f.Batches, f.Size, f.Next = append(f.Batches, batch), f.Size+len(batch), batch.NextOffset()
	if !batch.Control() {
		f.Count += uint32(int64(batch.Count()) - max(0, f.from-batch.BaseOffset()))
	}
}

// unpackedBytes returns the length of the stored records that are not Kafka batches.
func (f *Fetched) unpackedBytes() (n int) {
	for _, r := range f.read.Stored() {
		if r.Joined == 0 && !record.IsPacked(r.Data) {
			n += len(r.Data)
		}
	}
	return n
}

// AppendConverted appends the Kafka batch of an Iggy batch, a marker or a gap. A gap becomes a commit marker at its last offset, which
// consumers skip.
func AppendConverted(dst []byte, r reader.Record) []byte {
	if record.IsMarker(r.Data) {
		m := record.MarkerOf(r.Data)
		return recordbatch.AppendMarker(dst, recordbatch.Marker{
			Offset:    int64(record.BaseOffset(r.Data)) + int64(record.MessageCount(r.Data)) - 1,
			Timestamp: int64(record.BaseTimestamp(r.Data) / 1000), LeaderEpoch: record.LeaderEpoch(r.Term),
			ProducerID: m.Producer.ID, ProducerEpoch: m.Producer.Epoch, Commit: m.Commit || record.IsGap(r.Data),
		})
	}
	at := len(dst)
	dst = recordbatch.AppendRecords(dst, r.Data, record.LeaderEpoch(r.Term))
	switch batch := recordbatch.Batch(dst[at:]); {
	case r.AppendTime:
		batch.SetAppendTime(batch.MaxTimestamp())
	case r.Transactional:
		batch.SetTransactional(int64(r.Sequence.Producer), int16(r.Sequence.Epoch), int32(r.Sequence.First))
	}
	return dst
}

// Special timestamps of ListOffsets.
const (
	LatestOffset    = -1 // the high watermark, or the last stable offset
	EarliestOffset  = -2 // the log start
	NewestRecord    = -3 // the record that was appended last
	EarliestLocal   = -4 // the local start
	LatestTiered    = -5 // the last offset that has been uploaded
	EarliestPending = -6 // the first offset that awaits its upload
)

// ListedOffset is the result of ListOffsets. Fields that do not apply are -1.
type ListedOffset struct {
	Offset      int64
	Timestamp   int64 // the append time, in milliseconds
	LeaderEpoch int32
}

// ListOffsets returns, on the primary, the first offset that was appended at or after a timestamp in milliseconds, or the offset that a
// special timestamp stands for. t is the partition's topic.
func (p *Partition) ListOffsets(
	ctx context.Context, t *metadata.Topic, timestamp int64, level Isolation, budget *Budget,
) (ListedOffset, error) {
	none := ListedOffset{-1, -1, -1}
	stats, err := p.primaryStats(ctx, t)
	from := wire.PollingStrategy{Kind: wire.StrategyTimestamp, Value: uint64(min(timestamp, math.MaxInt64/1000)) * 1000}
	switch {
	case err != nil:
		return none, err
	case timestamp == LatestOffset:
		return p.latestOffset(stats, level), nil
	case timestamp == EarliestOffset: // without an epoch: the current one may be above those of the batches that follow
		return ListedOffset{int64(stats.FirstOffset), -1, -1}, nil
	case timestamp <= EarliestLocal && timestamp >= EarliestPending:
		return ListedOffset{p.tierOffset(t, stats, timestamp), -1, -1}, nil
	case timestamp == NewestRecord:
		from = wire.FromOffset(stats.CurrentOffset)
	case timestamp < 0:
		return none, wire.ErrInvalidCommand
	}
	res, err := budget.Reserve(ctx, ShortPoll)
	if err != nil {
		return none, err
	}
	defer res.Cancel()
	var found partition.PollResult
	defer found.Release()
	if err := p.readStored(ctx, from, 1, partition.Visible, &res, &found); err != nil || found.Count == 0 {
		return none, err
	}
	rec, offset := found.Stored()[0], max(found.First, stats.FirstOffset)
	if timestamp == NewestRecord {
		offset = found.Last
	}
	return ListedOffset{int64(offset), int64(record.BaseTimestamp(rec.Data) / 1000), record.LeaderEpoch(rec.Term)}, nil
}

// tierOffset returns the offset of EarliestLocal, LatestTiered or EarliestPending, or -1 if there is none.
func (p *Partition) tierOffset(t *metadata.Topic, stats partition.Stats, which int64) int64 {
	uploaded := p.machine.Manifest().End()
	switch {
	case which == EarliestLocal:
		return int64(max(stats.FirstOffset, p.machine.Offloaded().End()))
	case !t.Tiered():
		return -1
	case which == LatestTiered:
		return int64(uploaded) - 1
	}
	return int64(max(stats.FirstOffset, uploaded))
}

// latestOffset returns the end of an isolation level, with the leader epoch from which a consumer continues there.
func (p *Partition) latestOffset(stats partition.Stats, level Isolation) ListedOffset {
	end, epoch := p.endsOf(stats).Of(level), record.LeaderEpoch(p.Leadership().Term)
	if end < stats.NextOffset {
		epoch = -1 // the current one may be above those of the batches that follow
	}
	return ListedOffset{int64(end), -1, epoch}
}

// endsOf completes the ends of stats. Stable is read later, and so is limited to their range.
func (p *Partition) endsOf(stats partition.Stats) partition.Ends {
	return partition.Ends{
		Next: stats.NextOffset, Stable: min(max(p.machine.Ends().Stable, stats.FirstOffset), stats.NextOffset), Readable: stats.Readable(),
	}
}

// ConfirmPrimary reports whether this node is the verified primary and has applied the last purge of t. The partition need not be running.
func (p *Partition) ConfirmPrimary(ctx context.Context, t *metadata.Topic) bool {
	return p.AwaitStart(ctx, pollStartWait) && p.Leadership().Ready && p.VerifyLeader(ctx) && p.AwaitPurge(ctx, t)
}

// primaryStats fails unless this node is the confirmed primary. Kafka's clients reset their position if the end of a partition is below it,
// so neither a deposed primary nor one that has not yet applied its predecessor's entries may report an end.
func (p *Partition) primaryStats(ctx context.Context, t *metadata.Topic) (partition.Stats, error) {
	if !p.ConfirmPrimary(ctx, t) {
		return partition.Stats{}, wire.ErrTransientNotAccepted
	}
	return p.machine.Stats(), nil
}

// LogStart returns the first offset as this replica has applied it, or -1 if it is not running.
func (p *Partition) LogStart() int64 {
	if !p.Running() {
		return -1
	}
	return int64(p.machine.Stats().FirstOffset)
}

// readStored reads whole records. Its error is a status.
func (p *Partition) readStored(
	ctx context.Context, from wire.PollingStrategy, maxBytes int, level Isolation, res *Reservation, out *partition.PollResult,
) error {
	if err := p.Read(ctx, storedQuery(from, maxBytes, level), res, out); err != nil {
		return p.ReadStatus(err)
	}
	return nil
}

func storedQuery(from wire.PollingStrategy, maxBytes int, level Isolation) partition.PollQuery {
	return partition.PollQuery{Strategy: from, Count: math.MaxUint32, MaxBytes: maxBytes, Isolation: level, Form: reader.AsStored}
}
