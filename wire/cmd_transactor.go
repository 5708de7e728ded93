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

func (p *TransactionProducer) append(dst []byte) []byte {
	return le.AppendUint16(le.AppendUint64(dst, uint64(p.ID)), uint16(p.Epoch))
}

func (r *reader) transactionProducer() TransactionProducer {
	at := r.off
	p := TransactionProducer{int64(r.u64()), int16(r.u16())}
	if p.ID < 0 || p.Epoch < 0 {
		r.setErr(invalid("producer id and epoch must not be negative", at))
	}
	return p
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
func (q *InitTransactor) Append(dst []byte) []byte {
	if dst = appendBool(appendName(dst, q.ID), q.Current != nil); q.Current != nil {
		dst = q.Current.append(dst)
	}
	return dst
}

// Decode reads the body.
func (q *InitTransactor) Decode(src []byte) error {
	r := reader{b: src}
	if *q = (InitTransactor{ID: r.name("transactional id")}); r.bool() {
		q.Current = new(r.transactionProducer())
	}
	return r.err()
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
func (t *TransactorReply) Append(dst []byte) []byte { return t.Refusal.append(t.Producer.append(dst)) }

// Decode reads the payload.
func (t *TransactorReply) Decode(src []byte) error {
	r := reader{b: src}
	*t = TransactorReply{r.transactionProducer(), r.refusal()}
	return r.err()
}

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
func (q *CommitTransaction) Append(dst []byte) []byte {
	dst = le.AppendUint32(q.Producer.append(appendName(dst, q.ID)), uint32(len(q.Sends)))
	for i := range q.Sends {
		s := &q.Sends[i]
		dst = s.Partitioning.Append(s.Topic.Append(s.Stream.Append(dst)))
		dst = append(le.AppendUint32(dst, uint32(len(s.Batch))), s.Batch...)
	}
	dst = le.AppendUint32(dst, uint32(len(q.Offsets)))
	for i := range q.Offsets {
		o := &q.Offsets[i]
		dst = le.AppendUint32(o.Topic.Append(o.Stream.Append(o.Consumer.Append(dst))), o.Partition)
		if dst = appendBool(le.AppendUint64(dst, o.Offset), o.Expected != nil); o.Expected != nil {
			dst = le.AppendUint64(dst, *o.Expected)
		}
	}
	return dst
}

// Decode reads the body. It does not check the batches.
func (q *CommitTransaction) Decode(src []byte) error {
	r := reader{b: src}
	*q = CommitTransaction{ID: r.name("transactional id"), Producer: r.transactionProducer()}
	for range r.transactionParts("sends") {
		q.Sends = append(q.Sends, TransactionSend{r.ident("stream id"), r.ident("topic id"), r.partitioning(), r.bytes32("batch")})
	}
	for range r.transactionParts("offsets") {
		o := TransactionOffset{r.consumerUpTo(ConsumerExternalGroup), r.ident("stream id"), r.ident("topic id"), r.u32(), r.u64(), nil}
		if r.bool() {
			o.Expected = new(r.u64())
		}
		q.Offsets = append(q.Offsets, o)
	}
	return r.err()
}

func (r *reader) transactionParts(what string) int {
	at := r.off
	n := r.count(what, 12)
	if n > MaxTransactionParts {
		r.setErr(invalid("a transaction may have at most "+utoa(MaxTransactionParts)+" "+what, at))
		return 0
	}
	return n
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
func (q *ResolveTransaction) Append(dst []byte) []byte {
	return q.Producer.append(appendName(dst, q.ID))
}

// Decode reads the body.
func (q *ResolveTransaction) Decode(src []byte) error {
	r := reader{b: src}
	*q = ResolveTransaction{ID: r.name("transactional id"), Producer: r.transactionProducer()}
	return r.err()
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
func (t *TransactionResult) Append(dst []byte) []byte {
	return t.Refusal.append(t.Next.append(appendBool(append(dst, byte(t.Outcome)), t.Duplicate)))
}

// Decode reads the payload.
func (t *TransactionResult) Decode(src []byte) error {
	r := reader{b: src}
	*t = TransactionResult{TransactionOutcome(r.u8()), r.bool(), r.transactionProducer(), r.refusal()}
	if t.Outcome < OutcomeCommitted || t.Outcome > OutcomeExpired {
		r.unknown("transaction outcome", 0, uint8(t.Outcome))
	}
	return r.err()
}
