package kafka

import (
	"math"

	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/protocol/recordbatch"
	"github.com/whippetmq/whippet/internal/state/topicconfig"
)

// noTimestamp marks a record without one. No limit applies to it.
const noTimestamp = -1

// checkTimestamps refuses a valid batch that has records outside its topic's limits, and names them.
func (b *producedBatch) checkTimestamps(access *broker.Access, batch recordbatch.Batch, summary recordbatch.Summary) (refusal error) {
	behind, ahead := topicconfig.TimestampLimits(b.partition.Topic)
	if min(behind, ahead) == math.MaxInt64 || topicconfig.UsesAppendTime(b.partition.Topic) {
		return nil
	}
	now := access.Now().UnixMilli()
	lowest, highest := now-behind, now+min(ahead, math.MaxInt64-now)
	if summary.MinTimestamp >= lowest && summary.MaxTimestamp <= highest {
		return nil
	}
	outside := errorf(codeInvalidTimestamp, "a timestamp is too far from the server's time, %d: check the producer's clock, or raise "+
		"the topic's message.timestamp.before.max.ms or message.timestamp.after.max.ms", now)
	call, message := b.call, new(outside.Error())
	call.c.g.decompressing <- struct{}{} // holders only compute, so the wait is short
	defer func() { <-call.c.g.decompressing }()
	_ = recordbatch.EachTimestamp(batch, func(offset, timestamp int64) { // the records are valid
		if timestamp == noTimestamp || timestamp >= lowest && timestamp <= highest {
			return
		}
		if refusal = outside; call.named < maxRecordErrors {
			b.out.ErrorRecords = append(b.out.ErrorRecords, recordError{RelativeOffset: int32(offset - batch.BaseOffset()), ErrorMessage: message})
			call.named++
		}
	})
	return refusal
}
