package recordbatch

import (
	"math"
	"time"

	"github.com/whippetmq/whippet/wire"
)

const (
	// maxJoinedSize bounds the uncompressed size of a joined batch, unless it has only one record.
	maxJoinedSize = 256 << 10
	// maxJoinedTimeDelta, in milliseconds, is what fits into the time.Duration in which sarama keeps it.
	maxJoinedTimeDelta = int64(math.MaxInt64 / time.Millisecond)
)

// Joiner encodes the messages that survived compaction as few batches with offset gaps. The batches have no producer id.
type Joiner struct {
	// Buffer is what the batches are appended to. Others may append to it after Flush.
	Buffer []byte
	// Codec compresses each batch, unless that saves too little.
	Codec Codec
	// Saved counts the bytes that compression has saved.
	Saved int

	open       openBatch // none if it has no records
	appendTime bool      // of open
	record     record
}

// Add appends a run of messages, whose offsets follow those of earlier runs. appendTime means that their timestamp type is LogAppendTime.
func (j *Joiner) Add(messages wire.Batch, leaderEpoch int32, appendTime bool) {
	for m := range messages.Messages() {
		j.record.convertFrom(&m)
		offset := int64(m.Offset)
		if j.open.count == 0 || leaderEpoch != j.open.leaderEpoch || appendTime != j.appendTime || !j.fits(offset) {
			j.Flush()
			j.Buffer, j.appendTime = j.open.begin(j.Buffer, offset, leaderEpoch), appendTime
		}
		j.Buffer = j.open.add(j.Buffer, &j.record, offset)
	}
}

// fits reports whether the open batch can take j.record.
func (j *Joiner) fits(offset int64) bool {
	const recordOverhead = 36 // the attributes, and six varints at their longest
	r, b := &j.record, &j.open
	switch size := len(j.Buffer) - b.start + recordOverhead + len(r.key) + len(r.value) + len(r.headerBytes); {
	case size > maxJoinedSize, offset-b.baseOffset >= math.MaxInt32:
		return false
	case j.appendTime, r.timestamp < 0, b.baseTimestamp < 0:
		// Consumers take an append time from the batch's header, and some also the absence of a timestamp.
		return r.timestamp == b.baseTimestamp
	}
	return max(r.timestamp-b.baseTimestamp, b.baseTimestamp-r.timestamp) <= maxJoinedTimeDelta
}

// Flush completes the last batch in Buffer.
func (j *Joiner) Flush() {
	if j.open.count == 0 {
		return
	}
	b := j.open.finish(j.Buffer)
	if j.appendTime {
		b.SetAppendTime(b.MaxTimestamp())
	}
	if j.Codec != Uncompressed {
		packed := Compress(b, j.Codec)
		b, j.Saved = packed, j.Saved+len(b)-len(packed)
	}
	j.Buffer, j.open = j.Buffer[:j.open.start+len(b)], openBatch{}
}
