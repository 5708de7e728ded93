package kafkadiff

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var recordOperations = map[string]operation{
	"Produce": {inPartition + "producer=none age=0|1|2 sequence=next|last|gap|zero add=yes|no records=3|1|2|5 minutes=10|20|40|120|1200 " +
		"shape=plain|no-key|no-value|large flaw=none|checksum|count", (*session).produce},
	"Fetch": {inPartition + "by=name|id|old-id version=12|4|7|11 offset=0|1|2|3|4|6|9|15|1000|-1 isolation=0|1 bytes=1000000|1 " +
		"epoch=none|current|future", (*session).fetch},
	"ListOffsets": {inPartition + "time=-1|-2|-3|-4|-5|30 isolation=0|1 epoch=none|current|future", (*session).listOffsets},
	"DeleteRecords": {inPartition + "offset=2|0|1|3|4|7|12|-1|-2|1000", func(s *session, st step) {
		s.change(kmsg.DeleteRecords, 2, fields{"Topics": s.partition(st, fields{"Offset": st.number("offset")})})
	}},
	"OffsetForLeaderEpoch": {inPartition + "of=current|future|none epoch=none|current|future", func(s *session, st step) {
		s.ask(kmsg.OffsetForLeaderEpoch, 4, fields{"ReplicaID": -1, "Topics": s.partition(st, fields{
			"LeaderEpoch": s.leaderEpoch(st, "of"), "CurrentLeaderEpoch": s.leaderEpoch(st, "epoch"),
		})})
	}},
}

// The attributes of a batch.
const (
	transactionalBatch = 0x10
	controlBatch       = 0x20
)

// future is added to an epoch to get one that the server has not reached.
const future = 100

func (s *session) minutesAgo(n int) int64 {
	return s.began.Add(-time.Duration(n) * time.Minute).UnixMilli()
}

func (s *session) produce(st step) {
	p, count := s.producer(st, "age"), int32(st.number("records"))
	if p == nil {
		return
	}
	first, version := s.minutesAgo(st.number("minutes")), 12
	batch := kmsg.RecordBatch{
		PartitionLeaderEpoch: -1, Magic: 2, LastOffsetDelta: count - 1, NumRecords: count, FirstTimestamp: first,
		MaxTimestamp: first + int64(count-1), ProducerID: p.id, ProducerEpoch: p.epoch, FirstSequence: -1,
	}
	partition := st.arg("topic") + st.arg("partition")
	next := p.sequences[partition].at(0)
	if p.id >= 0 {
		batch.FirstSequence = map[string]int32{"next": next, "last": p.sequences[partition].at(1), "gap": next + 7}[st.arg("sequence")]
	}
	if p.transactionalID != "" {
		batch.Attributes = transactionalBatch
	}
	if p.addsExplicitly {
		if version = 11; st.is("add") {
			s.change(kmsg.AddPartitionsToTxn, 3, p.sign(fields{"Topics": s.partitionID(st)}))
		}
	}
	resp := s.change(kmsg.Produce, version, fields{
		"Acks": -1, "TransactionID": when(p.transactionalID != "", p.transactionalID),
		"Topics": s.partition(st, fields{"Records": s.encodeBatch(st, batch)}),
	})
	if succeeded(resp) && batch.FirstSequence >= next {
		p.sequences[partition] = append(p.sequences[partition], batch.FirstSequence+count)
	}
}

func (s *session) encodeBatch(st step, batch kmsg.RecordBatch) []byte {
	for i := range batch.NumRecords {
		text := fmt.Append(nil, s.serial, "/", i)
		r := kmsg.Record{OffsetDelta: i, TimestampDelta64: int64(i), Key: text, Value: text}
		switch st.arg("shape") {
		case "no-key":
			r.Key = nil
		case "no-value":
			r.Value = nil
		case "large":
			r.Headers = []kmsg.Header{{Key: "h", Value: make([]byte, 300)}, {Key: "h"}}
		}
		r.Length = int32(len(r.AppendTo(nil)) - 1)
		batch.Records = r.AppendTo(batch.Records)
	}
	if st.arg("flaw") == "count" {
		batch.NumRecords++
	}
	const afterLength, afterChecksum = 12, 21
	encoded := batch.AppendTo(nil)
	batch.Length = int32(len(encoded) - afterLength)
	batch.CRC = int32(crc32.Checksum(encoded[afterChecksum:], crc32.MakeTable(crc32.Castagnoli)))
	if st.arg("flaw") == "checksum" {
		batch.CRC++
	}
	return batch.AppendTo(nil)
}

// decodeBatches drops a partial batch at the end, as clients do.
func decodeBatches(data []byte) (batches []kmsg.RecordBatch) {
	for {
		var b kmsg.RecordBatch
		if b.ReadFrom(data) != nil {
			return batches
		}
		batches, data = append(batches, b), data[12+b.Length:]
	}
}

func (s *session) formatBatches(data []byte) string {
	var parts []string
	for _, b := range decodeBatches(data) {
		contents := fmt.Sprintf("sequence %d crc %x", b.FirstSequence, crc32.ChecksumIEEE(b.Records))
		if r := new(kmsg.Record); b.Attributes&controlBatch != 0 && r.ReadFrom(b.Records) == nil && len(r.Key) == 4 {
			contents = fmt.Sprint("marker ", binary.BigEndian.Uint32(r.Key))
		}
		parts = append(parts, fmt.Sprintf("(%d+%d %#x %s %s %s)",
			b.FirstOffset, b.NumRecords, b.Attributes, s.aliases[b.ProducerID], s.formatTime(b.MaxTimestamp), contents))
	}
	return strings.Join(parts, " ")
}

func (s *session) leaderEpoch(st step, param string) (epoch int32) {
	switch st.arg(param) {
	case "none":
		return -1
	case "future":
		epoch = future
	}
	for _, p := range s.describeTopic(s.topic(st)).Partitions {
		if int(p.Partition) == st.number("partition") {
			epoch += p.LeaderEpoch
		}
	}
	return epoch
}

func (s *session) fetch(st step) {
	topic, version := s.nameOrID(st), st.number("version")
	if st.arg("by") != "name" {
		version = 16
	}
	topic["Partitions"] = fields{
		"Partition": st.number("partition"), "FetchOffset": st.number("offset"), "PartitionMaxBytes": st.number("bytes"),
		"CurrentLeaderEpoch": s.leaderEpoch(st, "epoch"),
	}
	s.ask(kmsg.Fetch, version, fields{"ReplicaID": -1, "IsolationLevel": st.number("isolation"), "Topics": topic})
}

// listOffsets takes a positive time as minutes ago, and searches for the second record of such a batch.
func (s *session) listOffsets(st step) {
	timestamp := int64(st.number("time"))
	if timestamp > 0 {
		timestamp = s.minutesAgo(st.number("time")) + 1
	}
	s.ask(kmsg.ListOffsets, 10, fields{"ReplicaID": -1, "IsolationLevel": st.number("isolation"), "Topics": s.partition(st, fields{
		"Timestamp": timestamp, "CurrentLeaderEpoch": s.leaderEpoch(st, "epoch"),
	})})
}
