package kafka

import (
	"encoding/binary"
	"net"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/gateway"
	"github.com/whippetmq/whippet/internal/node/queue"
	"github.com/whippetmq/whippet/internal/node/store"
)

const (
	// minBorrowed is the size from which a partition's records stay in the memory that they were read into. Fewer are copied, because
	// they may pin a much larger read buffer.
	minBorrowed = 64 << 10
	// minVector is the size from which a batch is passed to writev instead of being copied into the encoded response.
	minVector = 8 << 10
)

// partitionBatches holds the record batches of the partitions of a Fetch response, in place of their RecordBatches fields.
type partitionBatches map[*kmsg.FetchResponseTopicPartition][][]byte

// heldRecords keeps the records of a Fetch or ShareFetch response valid, and charged to the polls account, until release.
type heldRecords struct {
	account *memory.Account
	batches partitionBatches
	size    int // of the batches
	inlined int // how many of those bytes the encoded response will copy

	borrowed []*store.Fetched  // these are charged through the connection's budget
	acquired []*queue.Acquired // and so are these
	copies   []*gateway.Buffer
	charged  int64
}

// fetchedPool recycles the results of reads, which take several kilobytes even if they are empty.
var fetchedPool = sync.Pool{New: func() any { return new(store.Fetched) }}

func releaseFetched(f *store.Fetched) {
	f.Release()
	fetchedPool.Put(f)
}

// take holds the records of one partition. It returns the result that the caller has to release: fetched itself, or an empty replacement if
// h has taken ownership of fetched.
func (h *heldRecords) take(partition *kmsg.FetchResponseTopicPartition, fetched *store.Fetched) *store.Fetched {
	batches, copied := fetched.Batches, 0
	h.size += fetched.Size
	if fetched.Size >= minBorrowed {
		h.borrowed, fetched = append(h.borrowed, fetched), fetchedPool.Get().(*store.Fetched)
	} else {
		buf := gateway.GetBuffer(fetched.Size)
		joined := buf.B[:0]
		for _, b := range batches {
			joined = append(joined, b...)
		}
		h.copies, batches, copied = append(h.copies, buf), [][]byte{joined}, len(joined)
	}
	for _, b := range batches {
		if len(b) < minVector {
			h.inlined, copied = h.inlined+len(b), copied+len(b)
		}
	}
	if h.batches == nil {
		h.batches = partitionBatches{}
	}
	h.batches[partition] = batches
	h.charged += int64(copied)
	h.account.Add(int64(copied))
	return fetched
}

// takeAcquired holds the records of one partition of a ShareFetch response, whose encoding copies them.
func (h *heldRecords) takeAcquired(a *queue.Acquired) {
	size := len(a.Records)
	h.acquired, h.size, h.inlined, h.charged = append(h.acquired, a), h.size+size, h.inlined+size, h.charged+int64(size)
	h.account.Add(int64(size))
}

// release invalidates all batches. It must not be called before the response has been written, because the frame refers to them.
func (h *heldRecords) release() {
	for _, f := range h.borrowed {
		releaseFetched(f)
	}
	for _, a := range h.acquired {
		a.Release()
	}
	for _, buf := range h.copies {
		buf.Release()
	}
	if h.charged > 0 {
		h.account.Give(h.charged)
	}
	*h = heldRecords{account: h.account}
}

func totalSize(pieces [][]byte) (n int) {
	for _, p := range pieces {
		n += len(p)
	}
	return n
}

// encodeFetchResponse is appendResponse for Fetch versions 4 to 16. Unlike kmsg it does not copy large batches: the result refers to them.
// It encodes the fields that the gateway sets.
func encodeFetchResponse(dst []byte, correlation int32, resp *kmsg.FetchResponse, batches partitionBatches) net.Buffers {
	e := encoder{tail: dst, flexible: resp.IsFlexible()}
	e.int32(0) // the length
	e.int32(correlation)
	e.noTags()
	e.int32(resp.ThrottleMillis)
	if resp.Version >= 7 {
		e.int16(resp.ErrorCode)
		e.int32(resp.SessionID)
	}
	e.length(len(resp.Topics))
	for _, t := range resp.Topics {
		if resp.Version >= fetchByIDSince {
			e.tail = append(e.tail, t.TopicID[:]...)
		} else {
			e.string(t.Topic)
		}
		e.length(len(t.Partitions))
		for i := range t.Partitions {
			e.fetchedPartition(resp.Version, &t.Partitions[i], batches[&t.Partitions[i]])
		}
		e.noTags()
	}
	e.nodeEndpoints(resp.Brokers)
	frame := append(e.pieces, e.tail)
	be.PutUint32(frame[0], uint32(totalSize(frame)-lengthSize))
	return frame
}

// nodeEndpoints encodes the tagged fields of a Fetch response.
func (e *encoder) nodeEndpoints(nodes []kmsg.FetchResponseBroker) {
	if len(nodes) == 0 {
		e.noTags()
		return
	}
	field := encoder{flexible: true}
	field.length(len(nodes))
	for _, n := range nodes {
		field.int32(n.NodeID)
		field.string(n.Host)
		field.int32(n.Port)
		if n.Rack == nil {
			field.length(-1)
		} else {
			field.string(*n.Rack)
		}
		field.noTags()
	}
	const count, nodeEndpointsTag = 1, 0
	e.tail = append(binary.AppendUvarint(append(e.tail, count, nodeEndpointsTag), uint64(len(field.tail))), field.tail...)
}

func (e *encoder) fetchedPartition(version int16, p *kmsg.FetchResponseTopicPartition, batches [][]byte) {
	e.int32(p.Partition)
	e.int16(p.ErrorCode)
	e.int64(p.HighWatermark)
	e.int64(p.LastStableOffset)
	if version >= 5 {
		e.int64(p.LogStartOffset)
	}
	if p.AbortedTransactions == nil {
		e.length(-1)
	} else {
		e.length(len(p.AbortedTransactions))
	}
	for _, a := range p.AbortedTransactions {
		e.int64(a.ProducerID)
		e.int64(a.FirstOffset)
		e.noTags()
	}
	if version >= 11 {
		e.int32(p.PreferredReadReplica)
	}
	e.length(totalSize(batches)) // never null, which librdkafka rejects
	for _, b := range batches {
		e.bytes(b)
	}
	leader := p.CurrentLeader
	if !e.flexible || leader.LeaderID == -1 && leader.LeaderEpoch == -1 {
		e.noTags()
		return
	}
	const count, currentLeaderTag, size = 1, 1, 4 + 4 + 1
	e.tail = append(e.tail, count, currentLeaderTag, size)
	e.int32(leader.LeaderID)
	e.int32(leader.LeaderEpoch)
	e.noTags()
}

// encoder builds a response as pieces for a vectored write.
type encoder struct {
	pieces   net.Buffers
	tail     []byte // follows the pieces
	flexible bool
}

func (e *encoder) int16(v int16) { e.tail = be.AppendUint16(e.tail, uint16(v)) }
func (e *encoder) int32(v int32) { e.tail = be.AppendUint32(e.tail, uint32(v)) }
func (e *encoder) int64(v int64) { e.tail = be.AppendUint64(e.tail, uint64(v)) }

// length encodes the length of an array or a byte string; -1 is null.
func (e *encoder) length(n int) {
	if e.flexible {
		e.tail = binary.AppendUvarint(e.tail, uint64(n+1))
	} else {
		e.int32(int32(n))
	}
}

func (e *encoder) string(s string) {
	if e.flexible {
		e.length(len(s))
	} else {
		e.int16(int16(len(s)))
	}
	e.tail = append(e.tail, s...)
}

// bytes copies a small byte string, and refers to a large one, which must then stay valid until the response is written.
func (e *encoder) bytes(b []byte) {
	switch {
	case len(b) < minVector:
		e.tail = append(e.tail, b...)
	case len(e.tail) == 0:
		e.pieces = append(e.pieces, b)
	default:
		e.pieces, e.tail = append(e.pieces, e.tail, b), e.tail[len(e.tail):]
	}
}

func (e *encoder) noTags() {
	if e.flexible {
		e.tail = append(e.tail, 0)
	}
}
