package timeindex

import (
	"bytes"

	"github.com/whippetmq/whippet/internal/protocol/compressed"
	"github.com/whippetmq/whippet/internal/protocol/kafkarecord"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/wire"
)

// SpanOf returns the span of a data record. It runs for every applied batch, so it neither decrypts nor decompresses, and returns an unread
// span instead.
func SpanOf(data []byte) Span {
	first := record.BaseOffset(data)
	s := Span{First: first, End: first + uint64(record.MessageCount(data)), Newest: None, Bytes: int64(len(data))}
	switch _, encrypted := record.KeyOf(data); {
	case record.IsPacked(data):
		s.Newest = record.MaxTimestamp(data)
	case record.IsMarker(data):
	case encrypted, compressed.Is(data), record.IsKept(data), record.IsSparse(data):
		return Unread(s.First, s.End, s.Bytes)
	default:
		s.Newest = newestMessage(data)
	}
	return s
}

// newestMessage returns the highest timestamp of a plain Iggy batch. It decodes the messages only if a header may decide it.
func newestMessage(batch wire.Batch) int64 {
	var newest uint64
	base := batch.OriginTimestamp()
	for frames := batch[record.HeaderSize:]; len(frames) > 0; {
		lowest, highest, headers, rest := record.TimeDeltas(frames)
		origin, decisive := base+uint64(highest), kafkarecord.HeaderTimestamp
		if base == 0 && lowest == 0 { // a message without an origin time has its append time, unless it is a mapped record
			newest, decisive = max(newest, batch.BaseTimestamp()), kafkarecord.HeaderVersion
		}
		if overflow := origin < base; overflow || bytes.Contains(headers, []byte(decisive)) {
			return decodeNewestMessage(batch)
		}
		newest, frames = max(newest, origin), rest
	}
	return int64(newest / 1000)
}

func decodeNewestMessage(batch wire.Batch) int64 {
	newest := None
	for m := range batch.Messages() {
		newest = max(newest, kafkarecord.Decode(&m).Timestamp)
	}
	return newest
}
