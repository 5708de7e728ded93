package http

import (
	"encoding/json"
	"fmt"
	"net/http"

	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/wire"
)

func initTransactor(c *call) error {
	var b apijson.Transactor
	c.refuseUnknown()
	c.body(&b)
	q := &wire.InitTransactor{ID: c.transactionalID(b)}
	if b.ProducerID != nil || b.Epoch != nil {
		q.Current = new(c.transactionProducer(b))
	}
	return c.transact(b.ID, q)
}

func resolveTransaction(c *call) error {
	var b apijson.Transactor
	c.refuseUnknown()
	c.body(&b)
	return c.transact(b.ID, &wire.ResolveTransaction{ID: c.transactionalID(b), Producer: c.transactionProducer(b)})
}

// commitTransaction refuses unknown fields: with a mistyped `offsets`, the sends alone would be committed.
func commitTransaction(c *call) error {
	var b apijson.CommitTransaction
	c.refuseUnknown()
	c.body(&b)
	q := &wire.CommitTransaction{ID: c.transactionalID(b.Transactor), Producer: c.transactionProducer(b.Transactor)}
	if max(len(b.Sends), len(b.Offsets)) > wire.MaxTransactionParts {
		c.invalidTransaction("a transaction may have at most %d sends and as many offsets", wire.MaxTransactionParts)
	}
	for i := 0; i < len(b.Offsets) && c.err == nil; i++ {
		q.Offsets = append(q.Offsets, c.transactionOffset(&b.Offsets[i]))
	}
	for i := 0; i < len(b.Sends) && c.err == nil; i++ {
		send, err := c.transactionSend(&b.Sends[i])
		if q.Sends = append(q.Sends, send); err != nil {
			return err
		}
	}
	return c.transact(b.ID, q)
}

func (c *call) invalidTransaction(format string, a ...any) {
	c.refuse(&unreadable{http.StatusUnprocessableEntity, fmt.Sprintf(format, a...)})
}

func (c *call) transactionalID(b apijson.Transactor) string {
	if wire.ValidateName(b.ID) != nil {
		c.invalidTransaction("`transactional_id` must have 1 to 255 bytes")
	}
	return b.ID
}

func (c *call) transactionProducer(b apijson.Transactor) wire.TransactionProducer {
	p := b.Producer()
	if p == nil || p.ID < 0 || p.Epoch < 0 {
		c.invalidTransaction("`producer_id` and `epoch` must be those of the last reply, or of POST /transactions/init")
		return wire.TransactionProducer{}
	}
	return *p
}

func (c *call) transactionOffset(b *apijson.TransactionOffset) wire.TransactionOffset {
	if !b.Stream.Given || !b.Topic.Given || !b.Consumer.Given || b.Partition == nil || b.Offset == nil {
		c.invalidTransaction("an offset requires the fields `stream_id`, `topic_id`, `consumer_id`, `partition_id` and `offset`")
		return wire.TransactionOffset{}
	}
	return wire.TransactionOffset{
		Consumer: c.ofKind(wire.SingleConsumer(b.Consumer.Identifier), b.Kind), Stream: b.Stream.Identifier, Topic: b.Topic.Identifier,
		Partition: *b.Partition, Offset: *b.Offset, Expected: b.Expected,
	}
}

func (c *call) transactionSend(b *apijson.TransactionSend) (send wire.TransactionSend, err error) {
	if !b.Stream.Given || !b.Topic.Given || b.Partitioning == nil || b.Messages == nil {
		c.invalidTransaction("a send requires the fields `stream_id`, `topic_id`, `partitioning` and `messages`")
		return send, c.err
	}
	q := wire.SendMessages{Stream: b.Stream.Identifier, Topic: b.Topic.Identifier}
	if q.Partitioning, err = partitioning(b.Partitioning); err != nil {
		return send, err
	}
	if err := c.applyPartitioner(&q, &apijson.Produce{Partitioning: b.Partitioning, Messages: b.Messages}); err != nil {
		return send, err
	}
	// The transaction's digest covers Key but not ID, so it gets the key or the partition as the client sent it. Routing by ID ignores Key.
	q.Partitioning.Key = b.Partitioning.Value
	messages, size, err := wireMessages(b.Messages, c.g.cfg.Broker.Now())
	if err != nil {
		return send, err
	}
	// The memory is not pooled, because a write that has timed out may read it after the reply.
	q.Batch, err = wire.BuildBatch(make([]byte, 0, size), messages)
	return wire.TransactionSend(q), err
}

// transact runs a command of a transactor. A refusal has status 409, whatever its cause: repeating the request would not change it.
func (c *call) transact(id string, q wire.Request) error {
	if c.err != nil {
		return c.err
	}
	c.strictStatus = true
	var run func() (wire.Reply, error)
	if err := c.client.as(c.who, func(b *broker.Conn) (err error) {
		run, err = b.Transaction(q)
		return err
	}); err != nil {
		return err
	}
	reply, err := run() // without the connection's lock, which would serialize the requests of HTTP/2
	if err != nil {
		return err
	}
	result, status := apijson.TransactionResultOf(id, reply), http.StatusOK
	if result.ErrorID != 0 {
		status = http.StatusConflict
	}
	body, err := json.Marshal(result)
	if err != nil {
		return err
	}
	return c.raw(status, body)
}
