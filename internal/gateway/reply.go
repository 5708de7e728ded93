package gateway

import (
	"errors"
	"sync"
	"time"

	"github.com/whippetmq/whippet/internal/gateway/v012"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/protocol/carrier"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// replyInline is the size of the buffer inside a Reply. It holds a header and a small body, which suffices for every reply without a list.
const replyInline = wire.HeaderSize + 128

// Reply is one frame to be written: an eviction, or the reply to a request, which exists from the request's arrival. The writer must call
// Release afterwards, even if the write failed. A request that gets no reply has a Reply of size 0.
type Reply struct {
	c       *conn // nil = of an Echo
	head    wire.ReplyHeader
	frame   []byte // header and body, or the body's beginning
	poll    broker.Polled
	polled  bool // the records of poll follow
	fetch   fetchResult
	receive *broker.Receive // whose messages are in frame
	route   *carrier.Stream // of the request; nil = the transport has no streams
	cost    int             // what the request counted against the bounds of its connection
	cohort  uint32
	unasked bool
	patient bool
	last    bool
	code    wire.Code     // of the request, when it began to be served
	began   time.Duration // 0 = the latency is not recorded

	version     wire.Version    // of the client
	silent      bool            // the request gets no answer
	committed   bool            // protocol 0.12: this is the final result of a committed operation
	stream      wire.Identifier // protocol 0.12: that of the topic in the reply
	incarnation uint64          // protocol 0.12: that of the request

	inline [replyInline]byte
}

var replies = sync.Pool{New: func() any { return new(Reply) }}

func newReply(c *conn, h *Header) *Reply {
	r := takeReply(c, h.Reply())
	r.cost, r.cohort, r.incarnation, r.route = int(h.Size), h.Cohort, h.Context.Incarnation, h.Stream
	if c != nil {
		r.version = c.version
	}
	return r
}

// newUnasked starts an eviction that answers no request. It may be called from any goroutine.
func newUnasked(c *conn, client wire.U128) *Reply {
	r := takeReply(c, wire.ReplyHeader{Client: client})
	r.unasked = true
	return r
}

func takeReply(c *conn, head wire.ReplyHeader) *Reply {
	r := replies.Get().(*Reply)
	r.c, r.head, r.cost, r.unasked, r.patient, r.began = c, head, 0, false, false, 0
	r.version, r.silent, r.committed, r.last = wire.CurrentVersion, false, false, false
	r.frame = r.inline[:wire.HeaderSize]
	return r
}

// Size is the number of bytes of the frame.
func (r *Reply) Size() int { return len(r.frame) + r.poll.Bytes + r.fetch.Bytes }

// Segments appends the frame's parts, in order, to dst. They are valid until Release.
func (r *Reply) Segments(dst [][]byte) [][]byte {
	if r.silent {
		return dst
	}
	dst = append(dst, r.frame)
	if r.polled {
		dst = r.poll.AppendRecords(dst)
	}
	return r.fetch.AppendRecords(dst)
}

// Stream returns the stream on which the request came, or nil.
func (r *Reply) Stream() *carrier.Stream { return r.route }

// Cost is what the request that this answers counted against the bounds of its
// connection: the size of its frame.
func (r *Reply) Cost() int { return r.cost }

// Cohort returns that of the request's Header.
func (r *Reply) Cohort() uint32 { return r.cohort }

// Unsolicited reports whether the frame is an eviction that answers no request.
func (r *Reply) Unsolicited() bool { return r.unasked }

// MayBlock reports whether the goroutine that gives the frame to a Sink may write it itself.
func (r *Reply) MayBlock() bool { return r.patient }

// Last reports whether the connection is to end as it does at a shutdown, so that its client goes to another node.
func (r *Reply) Last() bool { return r.last }

// Release recycles the reply and the memory that it has borrowed.
func (r *Reply) Release() {
	r.lend()
	r.c, r.frame, r.route = nil, nil, nil
	replies.Put(r)
}

// lend gives back what a poll has borrowed.
func (r *Reply) lend() {
	r.fetch.Release()
	if r.receive != nil {
		r.receive.Release()
		r.receive = nil
	}
	if r.polled {
		r.poll.Release()
		r.polled = false
	}
}

// keepCharged makes the messages of a queue, which have been copied into the frame, count against their budget until it is written.
func (r *Reply) keepCharged(payload wire.Reply) {
	if receive, ok := payload.(*broker.Receive); ok {
		r.receive, receive.Partitions = receive, nil
	}
}

// Done implements broker.Answer.
func (r *Reply) Done(o broker.Outcome) {
	c, h := r.c, &r.head
	r.patient = o.MayBlock
	if o.Operation != 0 {
		h.Operation = o.Operation
	}
	if o.Index != 0 || o.Err == nil && !r.polled {
		h.Cluster, h.Replica = c.f.Cluster, c.f.Replica
	}
	if o.Index != 0 {
		h.View, h.Op, h.Commit = uint32(o.Term), o.Index, o.Index
	}
	if o.Timestamp != 0 {
		h.Timestamp = o.Timestamp
	}
	if is012(r.version) {
		r.markCommitted012(&o)
	}
	if o.Err == nil {
		o.Err = r.appendOutcome(&o)
	}
	c.sink.Reply(r.finish(o.Err))
}

// sendDetached completes and sends the reply to a detached read.
func (r *Reply) sendDetached(err error) {
	r.patient = true
	r.c.sink.Reply(r.finish(err))
}

// appendOutcome appends the body of a request that succeeded.
func (r *Reply) appendOutcome(o *broker.Outcome) error {
	if framed(r.head.Operation) {
		r.frame = wire.AppendResultOK(r.frame)
	}
	switch {
	case r.head.Operation == wire.OpSendMessages:
		r.frame = wire.AppendConfirmation(r.frame, o.Sent)
	case is012(r.version):
		return r.appendOutcome012(o)
	default:
		r.frame = append(r.frame, o.Reply...)
	}
	return nil
}

// framed reports whether the reply to an operation starts with a result section.
func framed(op wire.Operation) bool { return op.Framed() || op == v012.OpUpdateResource }

// finish completes the frame. The body was appended before, or there is an error to tell.
func (r *Reply) finish(err error) *Reply {
	if r.began != 0 {
		r.c.client.ObserveLatency(r.code, r.began)
	}
	switch {
	case r.silent:
		r.lend()
		r.frame = r.frame[:0]
		return r
	case err != nil:
		r.lend()
		r.frame, r.last = r.frame[:wire.HeaderSize], r.sendsAway(err) || exceedsConnections(err)
		if r.refuse(err) {
			return r
		}
	case r.polled && is012(r.version):
		r.frame = v012.AppendPollPrefix(r.frame, r.poll.PartitionID, r.poll.CurrentOffset, r.poll.Count, r.poll.Context)
	case r.polled:
		r.frame = wire.AppendPollPrefix(r.frame, r.poll.PartitionID, r.poll.CurrentOffset, r.poll.Count)
	}
	if r.head.Op == 0 && r.c != nil {
		r.head.Op, r.head.Commit = r.c.client.Position()
	}
	r.head.Size = uint32(r.Size())
	r.head.Put(r.frame)
	if is012(r.version) {
		v012.CompleteReplyHeader(r.frame, r.committed && r.head.Status == 0, r.incarnation)
	}
	return r
}

// sendsAway reports whether a client would keep repeating a request on a stranded node. Iggy's clients do that after 57, and after 58
// those of protocol 0.11 and any that is logging in. The Go client keeps its connection until another node has accepted it.
func (r *Reply) sendsAway(err error) bool {
	if r.c == nil {
		return false
	}
	switch extended := r.c.client.Extended(); wire.StatusOf(err) {
	case wire.ErrTransientNotAccepted:
		return !extended && r.c.f.Broker.Standing().Stranded()
	case wire.ErrTransientNotCommitted:
		s := r.c.f.Broker.Standing()
		if is012(r.version) { // its session outlives the link, so it may leave even if this node cannot tell whether it is cut off
			return s.Stranded() || !s.SeesQuorum()
		}
		return !extended && s.Stranded()
	}
	return false
}

// refuse puts an error where its kind belongs; true = the frame is complete, an eviction.
func (r *Reply) refuse(err error) (complete bool) {
	var (
		eviction *metadata.EvictionError
		status   *metadata.StatusError
	)
	switch op := r.head.Operation; {
	case errors.As(err, &eviction):
		r.evict(eviction.Reason)
		return true
	case errors.As(err, &status), op.Partition() && !r.committed, !framed(op):
		r.head.Status = r.errorCode(err)
	default:
		r.frame = wire.AppendResultError(r.frame, r.errorCode(err))
	}
	return false
}

// evict makes the frame that ends a session or refuses a login.
func (r *Reply) evict(reason wire.EvictionReason) {
	h := wire.EvictionHeader{Client: r.head.Client, Reason: reason}
	if h.Client.IsZero() {
		h.Client.Lo = uint64(r.c.client.ID())
	}
	if reason == wire.EvictIncompatibleProtocol {
		h.VersionMin, h.VersionMax = nearestRange(r.version)
	}
	h.Put(r.frame)
}

// Echo is the answer to a request with the given body, for stand-ins of Frames in tests.
func Echo(h *Header, body []byte) *Reply {
	r := newReply(nil, h)
	r.frame = append(r.frame, body...)
	return r.finish(nil)
}
