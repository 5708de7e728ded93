package apijson

import (
	"encoding/json"
	"slices"

	"github.com/whippetmq/whippet/wire"
)

// Transactor names a transactional id and one of its producers. It is the body of the requests that initialize and resolve, and the reply
// to the former.
type Transactor struct {
	ID         string `json:"transactional_id"`
	ProducerID *int64 `json:"producer_id,omitempty"`
	Epoch      *int16 `json:"epoch,omitempty"`
}

// TransactorOf returns the JSON form of an id and a producer, which may be nil.
func TransactorOf(id string, p *wire.TransactionProducer) Transactor {
	if p == nil {
		return Transactor{ID: id}
	}
	return Transactor{id, &p.ID, &p.Epoch}
}

// Producer returns nil unless both fields are set.
func (t Transactor) Producer() *wire.TransactionProducer {
	if t.ProducerID == nil || t.Epoch == nil {
		return nil
	}
	return &wire.TransactionProducer{ID: *t.ProducerID, Epoch: *t.Epoch}
}

// CommitTransaction asks to commit sends and offsets atomically.
type CommitTransaction struct {
	Transactor
	Sends   []TransactionSend   `json:"sends"`
	Offsets []TransactionOffset `json:"offsets"`
}

// TransactionSend is a Produce with its topic.
type TransactionSend struct {
	Stream       Reference     `json:"stream_id"`
	Topic        Reference     `json:"topic_id"`
	Partitioning *Partitioning `json:"partitioning"`
	Messages     []*Message    `json:"messages"`
}

// TransactionOffset is a conditional write of a consumer's offset.
type TransactionOffset struct {
	Stream    Reference `json:"stream_id"`
	Topic     Reference `json:"topic_id"`
	Consumer  Reference `json:"consumer_id"`
	Kind      string    `json:"consumer_kind,omitempty"`
	Partition *uint32   `json:"partition_id"`
	Offset    *uint64   `json:"offset"`
	Expected  *uint64   `json:"expected_offset"` // null = none is stored
}

// Reference is an id, as a number, or a name, as a string. Unlike in a path, a name may consist of digits.
type Reference struct {
	wire.Identifier
	Given bool `json:"-"`
}

// MarshalJSON implements json.Marshaler.
func (r Reference) MarshalJSON() ([]byte, error) {
	if n, numeric := r.Number(); numeric {
		return json.Marshal(n)
	}
	return json.Marshal(r.String())
}

// UnmarshalJSON implements json.Unmarshaler.
func (r *Reference) UnmarshalJSON(b []byte) error {
	var name string
	var id uint32
	switch {
	case string(b) == "null":
	case b[0] != '"':
		if err := json.Unmarshal(b, &id); err != nil {
			return err
		}
		*r = Reference{wire.ID(id), true}
	default:
		if err := json.Unmarshal(b, &name); err != nil {
			return err
		}
		*r = Reference{wire.Name(name), true}
		return wire.ValidateName(name)
	}
	return nil
}

// AppendCommitTransaction writes a request whose batches are not compressed.
func AppendCommitTransaction(b []byte, q *wire.CommitTransaction) []byte {
	open := func(v any) { // appends an object without its closing brace
		object, _ := json.Marshal(v) // texts and numbers
		b = append(append(b, object[:len(object)-1]...), ',')
	}
	kinds := map[wire.ConsumerKind]string{wire.ConsumerGroup: "consumer_group", wire.ConsumerExternalGroup: "external_group"}
	open(struct {
		Transactor
		Offsets []TransactionOffset `json:"offsets"`
	}{TransactorOf(q.ID, &q.Producer), each(q.Offsets, func(o *wire.TransactionOffset) TransactionOffset {
		return TransactionOffset{
			Reference{Identifier: o.Stream}, Reference{Identifier: o.Topic}, Reference{Identifier: o.Consumer.ID}, kinds[o.Consumer.Kind],
			&o.Partition, &o.Offset, o.Expected,
		}
	})})
	b = append(b, `"sends":[`...)
	for i, s := range q.Sends {
		if i > 0 {
			b = append(b, ',')
		}
		open(map[string]Reference{"stream_id": {Identifier: s.Stream}, "topic_id": {Identifier: s.Topic}})
		brace := len(b)
		b = slices.Delete(AppendProduce(b, &wire.SendMessages{Partitioning: s.Partitioning, Batch: s.Batch}), brace, brace+1)
	}
	return append(b, "]}"...)
}

// TransactionResult is the reply to the requests of a transactor. With a refusal it has the fields of an error.
type TransactionResult struct {
	Outcome   string `json:"outcome,omitempty"`
	Duplicate bool   `json:"duplicate,omitempty"`
	Transactor
	ErrorID wire.ErrorCode `json:"id,omitempty"`
	Code    string         `json:"code,omitempty"`
	Reason  string         `json:"reason,omitempty"`
}

var transactionOutcomes = []string{
	wire.OutcomeCommitted: "committed", wire.OutcomeAborted: "aborted", wire.OutcomeConflict: "conflict", wire.OutcomeFenced: "fenced",
	wire.OutcomeExpired: "expired",
}

// TransactionResultOf returns the JSON form of a *wire.TransactionResult or a *wire.TransactorReply.
func TransactionResultOf(id string, reply wire.Reply) (v TransactionResult) {
	var refusal wire.Refusal
	var next *wire.TransactionProducer
	switch r := reply.(type) {
	case *wire.TransactorReply:
		if refusal = r.Refusal; refusal.Code == 0 {
			next = &r.Producer
		}
	case *wire.TransactionResult:
		v.Outcome, v.Duplicate, refusal = transactionOutcomes[r.Outcome], r.Duplicate, r.Refusal
		if r.Outcome != wire.OutcomeFenced && r.Outcome != wire.OutcomeExpired {
			next = &r.Next
		}
	}
	if v.Transactor = TransactorOf(id, next); refusal.Code != 0 {
		v.ErrorID, v.Code, v.Reason = refusal.Code, refusal.Code.Snake(), refusal.Reason
	}
	return v
}

// Reply converts it back to the protocol's reply.
func (v TransactionResult) Reply() wire.Reply {
	var next wire.TransactionProducer
	if p := v.Producer(); p != nil {
		next = *p
	}
	refusal := wire.Refusal{Code: v.ErrorID, Reason: v.Reason}
	if v.Outcome == "" {
		return &wire.TransactorReply{Producer: next, Refusal: refusal}
	}
	outcome := wire.TransactionOutcome(slices.Index(transactionOutcomes, v.Outcome)) // an unknown one fails to decode
	return &wire.TransactionResult{Outcome: outcome, Duplicate: v.Duplicate, Next: next, Refusal: refusal}
}
