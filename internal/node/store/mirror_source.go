package store

import (
	"github.com/whippetmq/whippet/internal/protocol/compressed"
	"github.com/whippetmq/whippet/internal/protocol/recordbatch"
	"github.com/whippetmq/whippet/internal/storage/reader"
	"github.com/whippetmq/whippet/internal/storage/record"
)

// wrap is convert for another cluster's mirror. Records keep their own format, and with it their message ids, header types, append times
// and compression. Their headers omit the client and the user, so a wrapper reveals no more than a poll or a fetch.
func (f *Fetched) wrap() int {
	stored := f.read.Stored()
	wrapped := make([]byte, 0, f.read.Bytes+len(stored)*recordbatch.HeaderSize)
	for _, r := range stored {
		at := len(wrapped)
		if record.IsMarker(r.Data) {
			wrapped = AppendConverted(wrapped, r)
		} else {
			wrapped = appendWrapped(wrapped, r)
		}
		f.addBatch(wrapped[at:])
	}
	return cap(wrapped)
}

func appendWrapped(dst []byte, r reader.Record) []byte {
	var header [record.HeaderSize]byte
	if record.IsPacked(r.Data) || compressed.Is(r.Data) {
		record.PutExportHeader(header[:], r.Data)
	} else {
		record.PutWireHeader(header[:], r.Data)
	}
	w := recordbatch.Wrapper{
		First: int64(r.First()), Count: record.MessageCount(r.Data), LeaderEpoch: record.LeaderEpoch(r.Term), Transaction: -1,
		AppendTime: r.AppendTime, Compacted: r.Compacted,
	}
	if r.Transactional {
		w.Transaction = int64(r.Sequence.Producer)
	}
	return recordbatch.AppendWrapper(dst, w, header[:], r.Data[record.HeaderSize:])
}
