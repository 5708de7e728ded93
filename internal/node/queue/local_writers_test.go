package queue

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/node/mirror/convert"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/compressed"
	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/internal/testkit/recordtest"
	"github.com/whippetmq/whippet/wire"
)

type delivered struct {
	offset uint64
	value  string
}

// The formats in which a batch is written.
const (
	iggyBatch = iota
	compressedBatch
	kafkaBatch
	batchFormats
)

// noProducer writes outside transactions.
const noProducer = 0

func valueAt(offset int64) string { return strings.Repeat(fmt.Sprint(offset, " "), 100) }

// write appends a batch, in a transaction of its own if it has a producer. Plain and committed messages are added to k.decided.
func (k *queueRig) write(producer int64, format, count int) (end func(commit bool)) {
	base, done := int64(k.part.Stats().NextOffset), make(chan error, 1)
	kafka := recordtest.KafkaBatch{
		Next: int64(count), Timestamp: 1000 + base,
		Edit: func(r *kmsg.Record) { r.Key, r.Value = nil, []byte(valueAt(base+int64(r.OffsetDelta))) },
	}
	var messages []wire.Message
	var written []delivered
	for i := range int64(count) {
		kafka.Offsets, messages = append(kafka.Offsets, i), append(messages, wire.Message{Payload: []byte(valueAt(base + i))})
		written = append(written, delivered{uint64(base + i), valueAt(base + i)})
	}
	var grant txn.Grant
	if producer == noProducer {
		k.decided = append(k.decided, written...)
	} else {
		kafka.Producer, kafka.Attributes = producer<<32+base, recordtest.InTransaction // a new id starts at sequence 0
		grant = txn.Grant{Producer: txn.Producer{ID: kafka.Producer}, Number: txn.Number(base + 1), Seen: k.part.Seen()}
	}
	if format == kafkaBatch {
		k.Produce(k.part, kafka.Encode(), store.Submit{Grant: grant})
	} else {
		batch, _ := wire.BuildBatch(nil, messages)
		if format == compressedBatch {
			batch, _ = compressed.Compress(nil, batch, compressed.LZ4)
		}
		k.Require(k.Send(k.part, &partition.Send{Batch: batch, Grant: grant}))
	}
	return func(commit bool) {
		marker := txn.Marker{Producer: grant.Producer, Number: grant.Number, Commit: commit}
		k.part.EndTransaction(k.T.Context(), marker, func(_ bool, err error) { done <- err })
		if k.Require(<-done); commit {
			k.decided = append(k.decided, written...)
		}
	}
}

// mirrorSparseLog makes k.part the partition of a mirror topic, whose log begins and ends with gaps.
func (k *queueRig) mirrorSparseLog() {
	k.Apply(metadata.OpPutMirror, &metadata.PutMirror{Mirror: metadata.Mirror{
		MirrorSettings: wire.MirrorSettings{Name: "m", Profile: "p", Bootstrap: []string{"source.test:9092"}, Topics: ".*"}, SourceCluster: "c",
	}})
	create := metadata.CreateMirrorTopic{Mirror: k.Store.Catalog().Mirror("m").ID}
	create.Topic.Name, create.Partitions = "copy", 1
	k.Apply(metadata.OpCreateMirrorTopic, &create)
	k.part = k.Partition(wire.Name(metadata.KafkaStream), wire.Name("copy"))
	batches := recordtest.SparseLog(time.Now().Add(-time.Hour).UnixMilli())
	converted, err := convert.Response(recordtest.KafkaResponse(batches...), 0, 1<<20)
	k.Require(errors.Join(err, k.part.AppendMirrored(k.T.Context(), converted.Records)(k.T.Context())))
	for _, b := range batches {
		for _, offset := range b.Offsets {
			k.decided = append(k.decided, delivered{uint64(offset), fmt.Sprint("v", offset)})
		}
	}
}
