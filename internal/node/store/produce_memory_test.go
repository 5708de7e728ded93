package store

import (
	"sync/atomic"
	"testing"

	"github.com/whippetmq/whippet/internal/protocol/recordbatch"
	"github.com/whippetmq/whippet/internal/protocol/txn"
)

// countedRecord is a RecordBuffer that exposes its reference count.
type countedRecord struct {
	data []byte
	refs atomic.Int32
}

func newCountedRecord(b recordbatch.Batch) *countedRecord {
	r := &countedRecord{data: append(make([]byte, RecordHeadroom), b...)}
	r.Retain()
	return r
}

func (r *countedRecord) Retain()       { r.refs.Add(1) }
func (r *countedRecord) Release()      { r.refs.Add(-1) }
func (r *countedRecord) Size() int     { return cap(r.data) }
func (r *countedRecord) Bytes() []byte { return r.data }

func TestProduceHandsItsBufferToTheLog(t *testing.T) {
	t.Parallel()
	k, b := newKafkaRig(t), captured(t, "librdkafka-none")
	sum, err := recordbatch.Check(b, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	produce := func(how Submit) (*countedRecord, error) {
		record := newCountedRecord(b)
		if code := k.part.Produce(t.Context(), 0, record, sum, how, k); code != 0 {
			return record, code
		}
		return record, <-k.outcomes
	}
	if record, err := produce(Submit{Grant: txn.Grant{Number: 16}}); err == nil || record.refs.Load() != 0 { // the grant is stale
		t.Errorf("a refused batch: error %v, %d references", err, record.refs.Load())
	}
	record, err := produce(Submit{})
	if err != nil || record.refs.Load() != 1 {
		t.Fatalf("an appended batch: error %v, %d references, want the tail cache's", err, record.refs.Load())
	}
	fetched, err := k.fetch(0, 1<<20)
	if err != nil || &fetched.Batches[0][0] != &record.data[RecordHeadroom] || record.refs.Load() != 2 {
		t.Fatalf("the fetch does not share the buffer: error %v, %d references", err, record.refs.Load())
	}
	if fetched.Release(); record.refs.Load() != 1 {
		t.Errorf("%d references after the fetch", record.refs.Load())
	}
}
