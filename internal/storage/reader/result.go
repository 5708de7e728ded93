package reader

import "github.com/whippetmq/whippet/internal/storage/record"

// Result holds the records of a read. The zero value is ready, and reusing one keeps reads free of allocations. It must not be copied.
type Result struct {
	// First and Last are the offsets of the first and the last message, if Count > 0. Compaction and filters leave gaps between them.
	First, Last uint64
	// Next is the offset at which to continue. An empty result means the end of the log only if Next has reached View.End.
	Next uint64
	// Count is the number of messages. A marker, a gap or an exported sparse record counts as one.
	Count uint32
	// Bytes is the length of all records.
	Bytes int
	// Saved is how much longer they would be without compression, in the form AsCompressed.
	Saved int
	// Hidden is the length of the hidden batches that the read has passed.
	Hidden int64
	// Starved means that the read ended only because the view has no further entries of the tail cache. See Reader.Continue.
	Starved bool

	exempt int // the part of Query.HeaderAllowance that is used
	chunks [][]byte
	stored []Record

	// The memory that chunks and stored point into. Converted batches are not listed: the garbage collector owns them.
	buffers  []*record.Buffer
	borrowed []record.Memory // of the tail cache

	// arena is the one of buffers from which headers and small batches are allocated.
	arena     []byte
	arenaUsed int
	// The last chunk is last[from:to], unless last is nil. Bytes that follow it there extend it, which keeps the vectored write short.
	last     []byte
	from, to int

	grow    func(n int) []byte // newBuffer; a method value would be allocated for each scanner
	scratch []byte             // for checksums
}

// Record is a decrypted data record.
type Record struct {
	// Data is the header and the body. It must not be changed. The header's term, index and chain values may be zero.
	Data []byte
	// Term is the Raft term in which it was appended.
	Term uint64
	// SparseEnd is the offset after the sparse record that the messages come from, or 0.
	SparseEnd uint64
	// Batches are Kafka batches with Joined messages at consecutive offsets; see Query.Join. If there are any, all other fields are zero.
	Batches []byte
	Joined  uint32
	// Compacted means that Data is a slice from a kept or sparse record. The offsets before it may have no record.
	Compacted bool
	// AppendTime means that the messages were compacted, and that their Kafka batch had the timestamp type LogAppendTime.
	AppendTime bool
	// Transactional means that it is a batch of a transaction, at Sequence. The header of a decompressed batch does not tell.
	Transactional bool
	Sequence      record.Sequence
}

// First returns the record's first offset.
func (r Record) First() uint64 {
	if r.Compacted {
		return record.FirstOffset(r.Data)
	}
	return record.BaseOffset(r.Data)
}

// Next returns the offset after the record.
func (r Record) Next() uint64 { return r.First() + uint64(record.MessageCount(r.Data)) }

// Records returns the bytes of the records, in chunks that need not end with a record. They are valid until Release, and must not be
// changed.
func (r *Result) Records() [][]byte { return r.chunks }

// Stored returns the records of a read in the form AsStored. They are valid until Release.
func (r *Result) Stored() []Record { return r.stored }

// Skipping reports whether the read ended among hidden batches, because it had passed as many as one read may.
func (r *Result) Skipping() bool { return r.Hidden >= maxHiddenBytes }

// Overhead returns the memory that the result holds beyond its records.
func (r *Result) Overhead() (bytes int) {
	for _, b := range r.buffers {
		bytes += len(b.Bytes)
	}
	return max(0, bytes-r.Bytes)
}

// maxKeptChunks bounds the capacity that a released result keeps for its next use.
const maxKeptChunks = 1 << 16

// Release frees the memory of the records and empties the result. It may be called more than once.
func (r *Result) Release() {
	for _, b := range r.buffers {
		b.Free()
	}
	for _, m := range r.borrowed {
		m.Release()
	}
	r.chunks, r.stored, r.buffers, r.borrowed = emptied(r.chunks), emptied(r.stored), emptied(r.buffers), emptied(r.borrowed)
	r.arena, r.arenaUsed, r.last = nil, 0, nil
	r.First, r.Last, r.Next, r.Count, r.Bytes, r.Saved = 0, 0, 0, 0, 0, 0
	r.Hidden, r.Starved, r.exempt = 0, false, 0
	if cap(r.scratch) > record.MaxReadSize {
		r.scratch = nil
	}
}

func emptied[T any](s []T) []T {
	if clear(s); cap(s) > maxKeptChunks {
		return nil
	}
	return s[:0]
}

// newBuffer returns at least n bytes that the result owns until Release.
func (r *Result) newBuffer(n int) []byte {
	b := record.GetBuffer(n)
	r.buffers = append(r.buffers, b)
	return b.Bytes
}

// allocate reserves n bytes of the arena, and returns where they begin. It may replace the arena, so read r.arena afterwards.
func (r *Result) allocate(n int) (at int) {
	if len(r.arena)-r.arenaUsed < n {
		r.arena, r.arenaUsed = r.newBuffer(max(n, 4096<<min(len(r.buffers), 4))), 0
	}
	r.arenaUsed += n
	return r.arenaUsed - n
}

// appendChunk appends bytes without copying them. The caller sees to it that they stay valid until Release.
func (r *Result) appendChunk(b []byte) {
	r.chunks = append(r.chunks, b)
	r.last = nil
	r.Bytes += len(b)
}

// appendOwned appends buf[from:to], where buf is one of the result's buffers.
func (r *Result) appendOwned(buf []byte, from, to int) {
	if len(r.last) > 0 && &r.last[0] == &buf[0] && r.to == from {
		r.chunks[len(r.chunks)-1] = buf[r.from:to:to]
	} else {
		r.chunks = append(r.chunks, buf[from:to:to])
		r.last, r.from = buf, from
	}
	r.to = to
	r.Bytes += to - from
}

// retain keeps an entry of the tail cache from being reused until Release. m may be nil.
func (r *Result) retain(m record.Memory) {
	if m != nil {
		m.Retain()
		r.borrowed = append(r.borrowed, m)
	}
}
