package reader

import (
	"context"
	"fmt"

	"github.com/whippetmq/whippet/internal/storage/record"
)

// addSparse adds the messages of a sparse record, run by run. If the cache has the runs, the record's body is not read.
func (rd *read) addSparse(h *record.Header, at location) (more bool, err error) {
	partition := record.PartitionOf(at.header(h))
	key := cacheKey{rd.view.Group, h.ChainAfter}
	runs := rd.reader.cache.getDecoded(key)
	if runs == nil {
		if runs, err = rd.convert(h, at); err != nil {
			return false, err
		}
		rd.reader.cache.putDecoded(key, runs)
	}
	return rd.addRuns(runs, runSource{partition: partition, sparseEnd: h.NextOffset()})
}

// decodeSparse returns the cached form of a decrypted sparse record.
func decodeSparse(h *record.Header, data []byte) (record.IndexedRuns, error) {
	runs, err := record.DecodeSparse(data, h.Term)
	if err != nil {
		return nil, fmt.Errorf("decode the sparse record at offset %d: %w", h.Offset, err)
	}
	return record.IndexRuns(runs), nil
}

// exportSparse adds a whole decrypted sparse record to an export.
func (rd *read) exportSparse(h *record.Header, b *batch) (more bool) {
	exported := append(rd.newBuffer(len(b.data))[:0], b.data...)
	record.ExportSparse(exported)
	rd.appendChunk(exported)
	rd.bytesLeft -= len(exported) - record.HeaderSize
	return rd.advanceOverMarker(h)
}

// searchRecord returns the offset from which a record has only messages that were appended at or after a time. h is the first record
// that has any. Only in a sparse record can older ones precede them.
func (r *Reader) searchRecord(ctx context.Context, v *View, h record.Header, at uint64) (uint64, error) {
	offset := h.Offset
	if !h.Sparse {
		return offset, nil
	}
	var out Result
	defer out.Release()
	err := r.Read(ctx, v, Query{From: offset, MaxCount: 1, Filter: func(b Batch) bool {
		if b.Timestamp < at {
			offset = b.Next
		}
		return b.Timestamp >= at
	}}, &out)
	return offset, err
}
