package v012

import (
	"time"

	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

// PollPrefixSize is the size of the fields that precede the records in the reply to a poll.
const PollPrefixSize = command.PollPrefixSize

// Limits of waiting reads.
const (
	maxTargets = 1000

	waitSize   = 24 // of the fields that a deferred poll appends to a poll
	targetSize = 33
)

// duration reads microseconds.
func (r *reader) duration(limit time.Duration) time.Duration {
	us := r.U64()
	r.require(us <= uint64(limit.Microseconds()), "the wait or the timeout is too long")
	return time.Duration(us) * time.Microsecond
}

func (r *reader) checkLimits(w command.Wait, count uint32) {
	r.require(w.MinCount >= 1 && w.MinCount <= count, "min_count must be between 1 and count")
	r.require(w.MaxBytes >= command.MinPollBytes, "max_bytes is too small for a message")
}

// DecodeDeferredPoll decodes the body of CodePollMessagesDeferred without allocating. The names in q alias the body.
func DecodeDeferredPoll(q *command.DeferredPoll, body []byte) error {
	poll := max(0, len(body)-waitSize)
	if err := q.PollMessages.Decode(body[:poll]); err != nil {
		return err
	}
	r := newReader(body[poll:])
	r.require(poll == PollSize(&q.PollMessages), "the body is longer than a deferred poll")
	q.MaxWait, q.MinCount, q.MaxBytes, q.Timeout = r.duration(command.MaxWait), r.U32(), r.U32(), r.duration(command.MaxTimeout)
	r.checkLimits(q.Wait, q.Count)
	r.require(q.TimeoutCoversWait(), "the timeout does not cover the wait")
	q.MaxBytes -= PollPrefixSize // on the wire it limits the whole body
	return r.Err()
}

// PollSize is the length of the encoding of a poll.
func PollSize(q *wire.PollMessages) int {
	size := 20 // consumer kind, partition, strategy, count and auto-commit
	for _, id := range [...]wire.Identifier{q.Consumer.ID, q.Stream, q.Topic} {
		if name, ok := id.Text(); ok {
			size += 2 + len(name)
		} else {
			size += 2 + 4
		}
	}
	return size
}

// AppendPollPrefix encodes the fields that precede the records in the reply to a poll, deferred or not.
func AppendPollPrefix(dst []byte, partition uint32, currentOffset uint64, count uint32, c command.Context) []byte {
	return appendContext(wire.AppendPollPrefix(dst, partition, currentOffset, count), c)
}

// DecodeFetch decodes the body of CodeFetchMessages. The result does not alias the body.
func DecodeFetch(body []byte) (*command.Fetch, error) {
	r := newReader(body)
	q := &command.Fetch{
		Consumer: wire.Consumer{Kind: wire.ConsumerKind(r.U8()), ID: r.identifier()}, Stream: r.identifier(), Topic: r.identifier(),
	}
	r.require(q.Consumer.Kind >= wire.ConsumerSingle && q.Consumer.Kind <= command.ConsumerExternal, "unknown consumer kind")
	q.MaxWait, q.Timeout = r.duration(command.MaxWait), r.duration(command.MaxTimeout)
	q.MinCount, q.Count, q.MaxBytes, q.AutoCommit = r.U32(), r.U32(), r.U32(), r.U8() != 0
	r.checkLimits(q.Wait, q.Count)
	r.require(q.Timeout >= q.MaxWait+command.ReplyMargin, "the timeout does not cover the wait")
	targets := r.U32()
	r.require(targets >= 1 && targets <= maxTargets, "a fetch must have 1 to 1000 targets")
	r.require(uint64(len(r.Rest())) == uint64(targets)*targetSize, "the targets do not fill the body")
	if !r.OK() {
		return nil, r.Err()
	}
	q.Targets = make([]command.FetchTarget, targets)
	seen := make(map[uint32]bool, targets)
	for i := range q.Targets {
		t := command.FetchTarget{
			Partition: r.U32(), Strategy: wire.PollingStrategy{Kind: wire.StrategyKind(r.U8()), Value: r.U64()},
			MaxBytes: r.U32(), Incarnation: r.U64(), OwnerGeneration: r.U64(),
		}
		r.require(t.Strategy.Kind == wire.StrategyOffset || t.Strategy.Kind == wire.StrategyNext, "a target must start at an offset or next")
		r.require(t.MaxBytes >= command.MinPollBytes && t.MaxBytes <= q.MaxBytes, "max_bytes of a target is out of range")
		r.require(!seen[t.Partition], "a partition is fetched twice")
		q.Targets[i], seen[t.Partition] = t, true
	}
	if !r.OK() {
		return nil, r.Err()
	}
	return q, nil
}

// AppendSections encodes the table that precedes the records in the reply to CodeFetchMessages.
func AppendSections(dst []byte, sections []command.Section) []byte {
	dst = le.AppendUint32(dst, uint32(len(sections)))
	for i := range sections {
		s := &sections[i]
		dst = le.AppendUint32(le.AppendUint32(dst, s.Partition), uint32(s.Status))
		dst = le.AppendUint32(le.AppendUint64(dst, s.CurrentOffset), s.Count)
		dst = le.AppendUint32(le.AppendUint64(appendContext(dst, s.Context), s.NextOffset), s.Bytes)
	}
	return dst
}
