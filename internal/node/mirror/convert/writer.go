package convert

import (
	"fmt"

	"github.com/whippetmq/whippet/internal/protocol/recordbatch"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/wire"
)

// sparseBytes bounds the uncompressed size of a sparse record with several messages. A read decodes a whole one.
const sparseBytes = 512 << 10

// origin is what a record keeps of its batch at the source: see partition.MirrorRecord.
type origin struct {
	epoch int32
	time  uint64
	exact bool
}

// recordWriter cuts ascending offsets into records. Those from written up to next are pending: first the sparse record in progress, if
// there is one, and then offsets without messages.
type recordWriter struct {
	records       []partition.MirrorRecord
	written, next uint64
	messages      uint64 // that were added
	bytes         int    // of records
	maxBatch      int

	sparse       record.KeptBuilder
	sparseCount  uint32
	sparseOrigin origin
	gapOrigin    origin
}

func newRecordWriter(end uint64, maxBatch int) recordWriter {
	return recordWriter{written: end, next: end, maxBatch: maxBatch}
}

// skipTo passes over offsets without messages. from describes the last of them.
func (w *recordWriter) skipTo(next uint64, from origin) {
	if next > w.next {
		w.next, w.gapOrigin = next, from
	}
}

// flushBefore writes all offsets before a message of a batch.
func (w *recordWriter) flushBefore(offset uint64, from origin) {
	from.epoch = -1
	w.skipTo(offset, from)
	w.flush()
}

// addWhole adds a record that has a message at each of its offsets.
func (w *recordWriter) addWhole(offset uint64, data []byte, digest record.Digest, from origin) {
	w.flushBefore(offset, from)
	w.emit(data, digest, from)
	w.next, w.messages = w.written, w.messages+w.written-offset
}

// addMessages adds the messages of a valid batch to sparse records, except those below the next offset. After an error none was added.
func (w *recordWriter) addMessages(b wire.Batch, appendTime bool, from origin, offsetOf func(wire.MessageView) uint64) error {
	for frames := b.Frames(); len(frames) > 0; frames = frames[record.FrameLength(frames):] {
		if size := record.KeptOverhead + record.FrameLength(frames); size > w.maxBatch {
			return tooLarge(int64(size), w.maxBatch)
		}
	}
	run, frames := record.Run{Time: from.time, Origin: b.OriginTimestamp(), AppendTime: appendTime}, b.Frames()
	for m := range b.Messages() {
		frame, offset := frames[:record.FrameLength(frames)], offsetOf(m)
		if frames = frames[len(frame):]; offset < w.next {
			continue
		}
		if record.KeptOverhead+w.sparse.Len()+len(frame) > min(sparseBytes, w.maxBatch) {
			w.flushSparse()
		}
		if offset-w.written >= record.MaxKeptSpan {
			w.flushBefore(offset, from)
		}
		run.Base = b.BaseOffset() + offset - m.Offset // frames are numbered without holes, so each hole moves the base
		w.sparse.Add(&run, frame)
		w.sparseOrigin = origin{from.epoch, max(from.time, w.sparseOrigin.time), from.exact}
		w.next, w.sparseCount, w.messages = offset+1, w.sparseCount+1, w.messages+1
	}
	return nil
}

func (w *recordWriter) flushSparse() {
	if w.sparseCount > 0 {
		w.emit(w.sparse.FinishSparse(w.written, w.sparseCount), 0, w.sparseOrigin)
		w.sparseCount, w.sparseOrigin = 0, origin{}
	}
}

// flush writes all pending offsets.
func (w *recordWriter) flush() {
	for w.flushSparse(); w.written < w.next; {
		count, from := w.next-w.written, w.gapOrigin
		if count > record.MaxGap {
			count, from.epoch = record.MaxGap, -1
		}
		w.emit(record.AppendGap(nil, record.Position{Offset: w.written}, uint32(count)), 0, from)
	}
}

func (w *recordWriter) emit(data []byte, digest record.Digest, from origin) {
	w.records = append(w.records, partition.MirrorRecord{
		Data: data, Digest: digest, Offset: w.written, Time: from.time, ExactTime: from.exact, Epoch: max(from.epoch, -1),
	})
	w.bytes += cap(data)
	w.written += uint64(record.MessageCount(data))
}

func tooLarge(size int64, limit int) error {
	return fmt.Errorf("%w: it needs %d bytes, and the limit is %d", recordbatch.ErrTooLarge, size, limit)
}
