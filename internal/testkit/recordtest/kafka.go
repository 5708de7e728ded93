package recordtest

import (
	"fmt"
	"hash/crc32"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Attributes of a Kafka batch.
const (
	LogAppendTime = 0x08
	InTransaction = 0x10
	Control       = 0x20
	DeleteHorizon = 0x40
)

// KafkaBatch describes a batch as a Kafka broker returns it.
type KafkaBatch struct {
	Base, Next int64
	Offsets    []int64 // that still have a record
	Timestamp  int64   // of all records, ms
	Producer   int64   // 0 = none
	Epoch      int32   // of the leader
	Attributes int16
	// Edit may change each record, which has the key "k" and its offset modulo 7, and the value "v" and its offset.
	Edit func(*kmsg.Record)
}

// KafkaMarker describes the control batch that ends a transaction.
func KafkaMarker(offset, producer int64, commit bool) KafkaBatch {
	return KafkaBatch{
		Base: offset, Next: offset + 1, Offsets: []int64{offset}, Producer: producer, Attributes: InTransaction | Control,
		Edit: func(r *kmsg.Record) {
			if r.Key, r.Value = make([]byte, 4), make([]byte, 6); commit {
				r.Key[3] = 1
			}
		},
	}
}

// Encode encodes the batch with franz-go.
func (k KafkaBatch) Encode() []byte {
	b := kmsg.RecordBatch{
		FirstOffset: k.Base, PartitionLeaderEpoch: k.Epoch, Magic: 2, Attributes: k.Attributes, LastOffsetDelta: int32(k.Next - k.Base - 1),
		FirstTimestamp: k.Timestamp, MaxTimestamp: k.Timestamp, ProducerID: k.Producer, NumRecords: int32(len(k.Offsets)),
	}
	if k.Producer == 0 {
		b.ProducerID, b.ProducerEpoch, b.FirstSequence = -1, -1, -1
	}
	if k.Attributes&DeleteHorizon != 0 {
		b.FirstTimestamp += 86_400_000
	}
	for _, offset := range k.Offsets {
		r := kmsg.Record{
			OffsetDelta: int32(offset - k.Base), TimestampDelta64: k.Timestamp - b.FirstTimestamp,
			Key: fmt.Append(nil, "k", offset%7), Value: fmt.Append(nil, "v", offset),
		}
		if k.Edit != nil {
			k.Edit(&r)
		}
		r.Length = int32(len(r.AppendTo(nil)) - 1)
		b.Records = r.AppendTo(b.Records)
	}
	b.Length = int32(49 + len(b.Records))
	b.CRC = int32(crc32.Checksum(b.AppendTo(nil)[21:], crc32.MakeTable(crc32.Castagnoli)))
	return b.AppendTo(nil)
}

// KafkaResponse returns the entry of partition 0 in a Fetch response with these batches.
func KafkaResponse(batches ...KafkaBatch) *kmsg.FetchResponseTopicPartition {
	p := kmsg.NewFetchResponseTopicPartition()
	for _, b := range batches {
		p.RecordBatches, p.HighWatermark, p.LastStableOffset = append(p.RecordBatches, b.Encode()...), b.Next, b.Next
	}
	return &p
}

// SparseLogEnd is the next offset of SparseLog.
const SparseLogEnd = 6e9

// SparseLog describes a log that begins and ends with gaps. The batch with offset 25 has the timestamp.
func SparseLog(timestamp int64) []KafkaBatch {
	return []KafkaBatch{
		{Base: 10, Next: 12, Offsets: []int64{10, 11}, Timestamp: timestamp - 2},
		{Base: 14, Next: 20, Offsets: []int64{15, 16, 18}, Timestamp: timestamp - 1, Attributes: LogAppendTime},
		{Base: 20, Next: 30, Offsets: []int64{25}, Timestamp: timestamp},
		{Base: 3e9, Next: 3e9 + 9, Offsets: []int64{3e9 + 1}, Timestamp: timestamp + 1},
		{Base: SparseLogEnd - 5, Next: SparseLogEnd, Epoch: 99},
	}
}
