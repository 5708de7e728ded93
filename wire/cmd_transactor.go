package wire

// MaxTransactionParts limits the sends of a CommitTransaction, and also its offsets.
const MaxTransactionParts = 4096

// TransactionProducer identifies one transaction of a transactional id. Every transaction that ends raises the epoch, or replaces the id.
//
//	id u64, epoch u16
type TransactionProducer struct {
	ID    int64
	Epoch int16
}

func (c *coder) producer(p *TransactionProducer) *coder {
	at := c.in.off
	c.u64(&p.ID).u16(&p.Epoch)
	if c.checking() && (p.ID < 0 || p.Epoch < 0) {
		c.in.fail = invalid("producer id and epoch must not be negative", at)
	}
	return c
}

// InitTransactor takes over a transactional id (9041). It fences the id's earlier producers, and aborts their open transaction.
// Reply: TransactorReply.
//
//	id name, has current u8, [producer]
type InitTransactor struct {
	ID string
	// Current, if set, continues after OutcomeExpired. The request then fences nobody, and is refused if the id has another producer.
	// Set it only for an id that no other instance can have used: an expired id no longer tells which instance was the last.
	Current *TransactionProducer
}

// Code is CodeInitTransactor.
func (*InitTransactor) Code() Code { return CodeInitTransactor }

// Append encodes the body.
func (q *InitTransactor) Append(dst []byte) []byte { return q.layout(encoder(dst)).out }

// Decode reads the body.
func (q *InitTransactor) Decode(src []byte) error { return q.layout(decoder(q, src)).err() }

func (q *InitTransactor) layout(c *coder) *coder {
	c.name(&q.ID, "transactional id")
	if c.flagged(&q.Current) {
		c.producer(q.Current)
	}
	return c
}

// TransactorReply is the reply to InitTransactor. A refusal has the code ErrInvalidClientId if the current producer is fenced, and
// ErrTransientNotAccepted if the server has no memory for another id.
//
//	producer, refusal
type TransactorReply struct {
	Producer TransactionProducer
	Refusal  Refusal
}

// Append encodes the payload.
func (t *TransactorReply) Append(dst []byte) []byte { return t.layout(encoder(dst)).out }

// Decode reads the payload.
func (t *TransactorReply) Decode(src []byte) error { return t.layout(decoder(t, src)).err() }

func (t *TransactorReply) layout(c *coder) *coder { return c.producer(&t.Producer).refusal(&t.Refusal) }

// TransactionSend is a batch of a transaction. It may be compressed.
//
//	stream id, topic id, partitioning, length u32, batch
type TransactionSend struct {
	Stream, Topic Identifier
	Partitioning  Partitioning
	Batch         Batch
}

// TransactionOffset is a consumer offset that a transaction stores, on condition that the stored one is still Expected.
//
//	consumer, stream id, topic id, partition u32, offset u64, has expected u8, [expected u64]
type TransactionOffset struct {
	Consumer      Consumer
	Stream, Topic Identifier
	Partition     uint32
	Offset        uint64  // of the last processed message
	Expected      *uint64 // nil = no offset is stored
}

// CommitTransaction appends batches and stores consumer offsets, all or none (9042). Reply: TransactionResult. Decoded keys and batches
// alias the input.
//
// A producer commits at most once, so the request may be repeated on any node. Status 58 means that this request has not committed and
// never will. After status 57 or a lost connection, repeat it or send ResolveTransaction before using the producer for other contents.
//
//	id name, producer, count u32, send..., count u32, offset...
type CommitTransaction struct {
	ID       string
	Producer TransactionProducer
	Sends    []TransactionSend // those for one partition are appended in this order
	Offsets  []TransactionOffset
}

// Code is CodeCommitTransaction.
func (*CommitTransaction) Code() Code { return CodeCommitTransaction }

// Append encodes the body.
func (q *CommitTransaction) Append(dst []byte) []byte { return q.layout(encoder(dst)).out }

// Decode reads the body. It does not check the batches.
func (q *CommitTransaction) Decode(src []byte) error { return q.layout(decoder(q, src)).err() }

func (q *CommitTransaction) layout(c *coder) *coder {
	c.name(&q.ID, "transactional id").producer(&q.Producer).transactionParts(&q.Sends, "sends", func(s *TransactionSend) {
		c.topicRef(&s.Stream, &s.Topic).partitioning(&s.Partitioning).bytes32(&s.Batch, "batch")
	})
	return c.transactionParts(&q.Offsets, "offsets", func(o *TransactionOffset) {
		c.offsetConsumer(&o.Consumer).topicRef(&o.Stream, &o.Topic).u32(&o.Partition).u64(&o.Offset)
		if c.flagged(&o.Expected) {
			c.u64(o.Expected)
		}
	})
}

func (c *coder) transactionParts[T any](list *[]T, what string, element func(*T)) *coder {
	at := c.in.off
	n := c.count(len(*list), what, 12)
	if c.checking() && n > MaxTransactionParts {
		c.in.fail = invalid("a transaction may have at most "+utoa(MaxTransactionParts)+" "+what, at)
		return c
	}
	return c.elements(list, n, element)
}

// ResolveTransaction aborts a producer's transaction unless it has committed (9043). A CommitTransaction of that producer that arrives
// later has no effect. Reply: TransactionResult.
//
//	id name, producer
type ResolveTransaction struct {
	ID       string
	Producer TransactionProducer
}

// Code is CodeResolveTransaction.
func (*ResolveTransaction) Code() Code { return CodeResolveTransaction }

// Append encodes the body.
func (q *ResolveTransaction) Append(dst []byte) []byte { return q.layout(encoder(dst)).out }

// Decode reads the body.
func (q *ResolveTransaction) Decode(src []byte) error { return q.layout(decoder(q, src)).err() }

func (q *ResolveTransaction) layout(c *coder) *coder {
	return c.name(&q.ID, "transactional id").producer(&q.Producer)
}

// TransactionOutcome says how a transaction has ended.
type TransactionOutcome uint8

// Outcomes of a transaction. The first three are final for all requests of the producer. The last two say that this request has committed
// nothing, and that the outcome of an earlier one is no longer known.
const (
	OutcomeCommitted TransactionOutcome = 1
	// OutcomeAborted has a reason. If its code is ErrTransientNotAccepted, the same contents may be sent with the next producer.
	OutcomeAborted TransactionOutcome = 2
	// OutcomeConflict is an abort because a stored offset is not the expected one, or another transaction is about to change it.
	// With the code ErrInvalidCommand it concerns only this request: the producer has committed other contents.
	OutcomeConflict TransactionOutcome = 3
	// OutcomeFenced means that the transactional id has a newer producer.
	OutcomeFenced TransactionOutcome = 4
	// OutcomeExpired means that the server does not know the producer; see InitTransactor.Current.
	OutcomeExpired TransactionOutcome = 5
)

// TransactionResult is the reply to CommitTransaction and ResolveTransaction.
//
//	outcome u8, duplicate u8, producer, refusal
type TransactionResult struct {
	Outcome   TransactionOutcome
	Duplicate bool                // an earlier request has committed the transaction
	Next      TransactionProducer // for the next transaction; zero with OutcomeFenced and OutcomeExpired
	Refusal   Refusal             // why it has not committed
}

// Append encodes the payload.
func (t *TransactionResult) Append(dst []byte) []byte { return t.layout(encoder(dst)).out }

// Decode reads the payload.
func (t *TransactionResult) Decode(src []byte) error { return t.layout(decoder(t, src)).err() }

func (t *TransactionResult) layout(c *coder) *coder {
	c.u8(&t.Outcome).bool(&t.Duplicate).producer(&t.Next).refusal(&t.Refusal)
	return c.inRange(&t.Outcome, "transaction outcome", OutcomeCommitted, OutcomeExpired, 0)
}
