package reader

import (
	"cmp"
	"context"
	"errors"
	"sort"

	"github.com/whippetmq/whippet/internal/storage/record"
)

// ErrLost means that a kept record is missing and that its loss has been accepted. Reads pass over its offsets, and an export fails.
var ErrLost = errors.New("the compacted messages were lost")

// KeptSource holds the entries of an image. They are addressed by Raft index, since they lie in the log after the offsets that they cover.
type KeptSource interface {
	// ReadKept returns a verified copy of a committed entry, which the caller owns. It fails with ErrGone if a newer image has replaced
	// the entry, or with ErrLost.
	ReadKept(ctx context.Context, index uint64) (record.Entry, error)
}

// KeptRecord locates one record of an image. It covers the offsets from the end of the previous record up to Next.
type KeptRecord struct {
	Index     uint64 // of its log entry
	Next      uint64
	Time      uint64 // the newest append time up to Next since the last step back, µs
	Tombstone uint64 // see record.Kept
	Messages  uint32
	Bytes     uint32 // in the log
}

// Image is the compacted part of a log. Without Records it is empty.
type Image struct {
	Records []KeptRecord // in ascending order; shared and immutable
	Source  KeptSource
	// Start is the log start. The first record may still hold messages below it, which an export must omit.
	Start uint64
	// Partition is stamped into the batches that are built from kept records.
	Partition uint32
}

// Boundary returns the offset below which the image replaces the segments.
func (m *Image) Boundary() uint64 {
	if len(m.Records) == 0 {
		return 0
	}
	return m.Records[len(m.Records)-1].Next
}

// readImage reads the kept records from the next offset on.
func (rd *read) readImage(ctx context.Context) (more bool, err error) {
	records := rd.view.Image.Records
	records = records[sort.Search(len(records), func(i int) bool { return records[i].Next > rd.next }):]
	if rd.query.Form == AsExport {
		return false, rd.exportKept(ctx, records[0].Index)
	}
	for _, kept := range records {
		runs, err := rd.reader.cachedRuns(ctx, rd.view, kept.Index)
		if err != nil {
			return false, err
		}
		if more, err := rd.addRuns(runs, runSource{partition: rd.view.Image.Partition}); !more {
			return false, err
		}
		if rd.query.Form == AsStored && runs != nil && rd.next < kept.Next && kept.Next == rd.view.Image.Boundary() {
			if more, err := rd.addImageEnd(ctx, kept); !more {
				return false, err
			}
		}
		if !rd.skipGap(kept.Next) {
			return false, nil
		}
	}
	return true, nil
}

// addImageEnd adds a gap record for the last offset of an image that ends in hidden offsets. A Kafka consumer advances only over batches,
// so it would otherwise never reach the end of a partition that has nothing after the image.
func (rd *read) addImageEnd(ctx context.Context, last KeptRecord) (more bool, err error) {
	if !rd.skipGap(last.Next - 1) {
		return false, nil
	}
	kept, restoredIn, err := rd.reader.loadKept(ctx, rd.view.Image.Source, last.Index)
	if err != nil {
		return false, err
	}
	gap := Cached{
		Data: record.AppendGap(nil, record.Position{Partition: rd.view.Image.Partition, Offset: last.Next - 1, Timestamp: last.Time}, 1),
		Term: cmp.Or(restoredIn, record.KeptOf(kept).EndTerm),
	}
	h := record.DataHeader(gap.Data)
	h.Term = gap.Term
	_, more, err = rd.addRecord(&h, location{cached: &gap})
	return more, err
}

// skipGap passes over the offsets up to next, which compaction has deleted, and reports whether the read goes on.
func (rd *read) skipGap(next uint64) (more bool) {
	rd.next = max(rd.next, min(next, rd.view.End))
	return rd.wantsMore()
}

// runSource describes the record that runs come from.
type runSource struct {
	partition uint32
	sparseEnd uint64 // see Record
}

// addRuns adds the runs of a kept or sparse record from the next offset on.
func (rd *read) addRuns(runs record.IndexedRuns, source runSource) (more bool, err error) {
	for run := range runs.From(rd.next) {
		h := record.Header{Offset: run.First(), Count: run.Count, Length: int64(len(run.Frames))}
		if !rd.skipGap(h.Offset) {
			return false, nil
		}
		act, err := rd.decide(&h, location{run: &run})
		if more = err == nil && rd.wantsMore(); act == actionMessages {
			more, err = rd.addRun(&h, &run, source)
		}
		if !more {
			return false, err
		}
	}
	return true, nil
}

// addRun adds the wanted messages of a run as a batch of their own. They are copied, since a run has no batch header to slice.
func (rd *read) addRun(h *record.Header, run *record.Run, source runSource) (more bool, err error) {
	skip, want := rd.wanted(h)
	frames := run.Frames
	for range skip {
		frames = frames[record.FrameLength(frames):] // record.DecodeKept has checked the lengths
	}
	size, count := 0, uint64(0)
	for ; count < want; count++ {
		n := record.FrameLength(frames[size:])
		if record.HeaderSize+size+n > rd.bytesLeft && (count > 0 || rd.Count > 0) {
			break
		}
		size += n
	}
	if count == 0 {
		return false, nil
	}
	size += record.HeaderSize
	if err := rd.checkBudget(size); err != nil {
		return false, err
	}
	at := rd.allocate(size)
	data := rd.arena[at : at+size : at+size]
	copy(data[record.HeaderSize:], frames)
	run.PutBatchHeader(data, source.partition, uint32(count), &rd.scratch)
	if rd.query.Form == AsStored {
		record.PutOrigin(data, record.Origin{})
		rd.appendStored(Record{Data: data, Term: run.Term, AppendTime: run.AppendTime, Compacted: true, SparseEnd: source.sparseEnd})
	} else {
		rd.appendOwned(rd.arena, at, at+size)
	}
	rd.bytesLeft -= size
	return rd.advance(h, count), nil
}

// exportKept makes one kept record the result. It counts as at least one message, so that the result is not taken for empty.
func (rd *read) exportKept(ctx context.Context, index uint64) error {
	kept, _, err := rd.reader.loadKept(ctx, rd.view.Image.Source, index)
	if err != nil {
		return err
	}
	var visible func(*record.Run) bool
	if filter := rd.query.Filter; filter != nil {
		visible = func(run *record.Run) bool { return filter(batchOf(nil, location{run: run})) }
	}
	if kept, err = record.ExportKept(kept, rd.view.Image.Start, visible); err != nil {
		return err
	}
	if err := rd.checkBudget(len(kept)); err != nil {
		return err
	}
	k := record.KeptOf(kept)
	rd.appendChunk(kept)
	rd.First, rd.Last, rd.Count, rd.next = k.Base, k.Next-1, max(k.Messages, 1), k.Next
	return nil
}

// KeptRuns returns the messages of the kept record at an index, in new memory, and none if they were lost. It bypasses the cache, which
// a pass over a whole image would flush.
func (r *Reader) KeptRuns(ctx context.Context, source KeptSource, index uint64) (record.Runs, error) {
	kept, restoredIn, err := r.loadKept(ctx, source, index)
	if errors.Is(err, ErrLost) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	runs, err := record.DecodeKept(kept)
	if restoredIn != 0 {
		runs.SetTerm(restoredIn) // a term of the original cluster could be above the leader's, which stalls Kafka's consumers
	}
	return runs, err
}

// KeptHeader reads and verifies a kept record, and returns its header. That of a lost record is zero.
func (r *Reader) KeptHeader(ctx context.Context, source KeptSource, index uint64) (record.Kept, error) {
	switch kept, _, err := r.loadKept(ctx, source, index); {
	case errors.Is(err, ErrLost):
		return record.Kept{}, nil
	case err != nil:
		return record.Kept{}, err
	default:
		return record.KeptOf(kept), nil
	}
}

// cachedRuns is KeptRuns through the cache. The result is shared.
func (r *Reader) cachedRuns(ctx context.Context, v *View, index uint64) (record.IndexedRuns, error) {
	key := cacheKey{v.Group, index}
	if runs := r.cache.getDecoded(key); runs != nil {
		return runs, nil
	}
	runs, err := r.KeptRuns(ctx, v.Image.Source, index)
	if runs == nil {
		return nil, err
	}
	indexed := record.IndexRuns(runs)
	r.cache.putDecoded(key, indexed)
	return indexed, nil
}

// loadKept returns a decrypted copy of a kept record. A compaction pass appends one as the body of a control entry, and a restore as a
// data entry; restoredIn is the term of the latter.
func (r *Reader) loadKept(ctx context.Context, source KeptSource, index uint64) (kept []byte, restoredIn uint64, err error) {
	e, err := source.ReadKept(ctx, index)
	if err != nil {
		return nil, 0, err
	}
	if kind, body, _ := record.ParseControl(e.Data); kind == record.KindKept {
		kept = body
	} else {
		kept, restoredIn = e.Data, e.Term
	}
	if !record.IsData(kept) || !record.IsKept(kept) {
		return nil, 0, record.ErrMalformedKept
	}
	if err := r.keys.Decrypt(kept); err != nil {
		return nil, 0, err
	}
	return kept, restoredIn, nil
}
