package sourcetest

import (
	"slices"

	"github.com/whippetmq/whippet/internal/testkit/recordtest"
)

// Partition is a log. It stays readable after its topic is deleted. Source.mu guards it.
type Partition struct {
	s     *Source
	topic string
	id    int32

	start, end int64
	batches    []*batch // what a fetch finds
	written    []*batch // the same before any trim or compaction
	epochs     []epochStart
	txns       []*Transaction // in the order of their first offsets
}

// epochStart is the first offset of a leader epoch.
type epochStart struct {
	epoch  int32
	offset int64
}

func (p *Partition) epoch() int32 { return p.epochs[len(p.epochs)-1].epoch }

func (p *Partition) leader() int32 { return (p.id + p.epoch()) % int32(len(p.s.listeners)) }

func (p *Partition) stable() int64 {
	for _, t := range p.txns {
		if t.marker < 0 {
			return max(t.first, p.start)
		}
	}
	return p.end
}

func (p *Partition) append(b *batch) int64 {
	b.stamp(p.end, p.epoch())
	p.batches, p.written, p.end = append(p.batches, b), append(p.written, b), b.next()
	return b.FirstOffset
}

// Append appends one batch of at least one record, whatever the ACLs say, and returns its first offset.
func (p *Partition) Append(records ...Record) (offset int64) {
	p.s.change(func() { offset = p.append(newBatch(records).encode()) })
	return offset
}

// AppendRaw appends an encoded batch of at least 16 bytes, which may be invalid. It sets only the first offset and the leader epoch.
func (p *Partition) AppendRaw(encoded []byte) (offset int64) {
	b, _ := decodeBatch(encoded)
	p.s.change(func() { offset = p.append(b) })
	return offset
}

// Bounds returns the log start, the last stable offset and the high watermark.
func (p *Partition) Bounds() (start, stable, end int64) {
	p.s.mu.Lock()
	defer p.s.mu.Unlock()
	return p.start, p.stable(), p.end
}

// Records returns what a read_committed consumer gets.
func (p *Partition) Records() []Record {
	p.s.mu.Lock()
	defer p.s.mu.Unlock()
	return committedRecords(p.batches, p.start, p.stable())
}

// Written returns all committed records, including those that a trim or compaction has removed, but not those of a lost tail.
func (p *Partition) Written() []Record {
	p.s.mu.Lock()
	defer p.s.mu.Unlock()
	return committedRecords(p.written, 0, p.end)
}

// Elect makes the next broker the leader, in a new epoch.
func (p *Partition) Elect() { p.s.change(p.elect) }

func (p *Partition) elect() {
	next := epochStart{p.epoch() + 1, p.end}
	p.epochs = append(slices.DeleteFunc(p.epochs, func(e epochStart) bool { return e.offset >= p.end }), next)
}

// LoseTail is an unclean election of a leader that lacks the batch with an offset, and all later ones. It returns the first lost offset
// and the committed records that are lost. A transaction that has lost only its marker gets it again.
func (p *Partition) LoseTail(offset int64) (first int64, lost []Record) {
	p.s.change(func() {
		isLost := func(b *batch) bool { return b.next() > offset }
		if i := slices.IndexFunc(p.written, isLost); i >= 0 {
			lost = committedRecords(p.written[i:], 0, p.end)
			p.end, p.written, p.batches = p.written[i].FirstOffset, p.written[:i], slices.DeleteFunc(p.batches, isLost)
		}
		first, p.start = p.end, min(p.start, p.end)
		p.elect()
		p.txns = slices.DeleteFunc(p.txns, func(t *Transaction) bool { return t.first >= first })
		for _, t := range p.txns {
			if t.marker >= first {
				t.appendMarker()
			}
		}
	})
	return first, lost
}

// Trim raises the log start, as retention and DeleteRecords do. An offset past the end also raises the end.
func (p *Partition) Trim(offset int64) {
	p.s.change(func() {
		p.start, p.end = max(p.start, offset), max(p.end, offset)
		p.batches = slices.DeleteFunc(p.batches, func(b *batch) bool { return b.next() <= p.start })
	})
}

// Transaction has one batch in one partition, and a producer of its own.
type Transaction struct {
	p             *Partition
	producer      int64
	first, marker int64 // marker is -1 while it is open
	committed     bool
}

// Begin appends a batch in a new transaction, which holds the last stable offset back until it is committed or aborted.
func (p *Partition) Begin(records ...Record) *Transaction {
	t := &Transaction{p: p, marker: -1}
	p.s.change(func() {
		t.producer = p.s.newID()
		t.first, p.txns = t.append(0, 0, records...), append(p.txns, t)
	})
	return t
}

// Commit appends a commit marker.
func (t *Transaction) Commit() {
	t.p.s.change(func() {
		t.committed = true
		t.appendMarker()
	})
}

// Abort appends an abort marker.
func (t *Transaction) Abort() { t.p.s.change(t.appendMarker) }

func (t *Transaction) appendMarker() {
	key := make([]byte, 4) // the version and the type
	if t.committed {
		key[3] = 1
	}
	t.marker = t.append(recordtest.Control, -1, Record{Key: string(key), Value: string(make([]byte, 6))})
}

func (t *Transaction) append(attributes int16, sequence int32, records ...Record) int64 {
	b := newBatch(records)
	b.txn, b.ProducerID, b.ProducerEpoch, b.FirstSequence, b.Attributes = t, t.producer, 0, sequence, recordtest.InTransaction|attributes
	return t.p.append(b.encode())
}
