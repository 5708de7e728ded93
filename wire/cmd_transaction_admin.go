package wire

// The commands in this file let operators inspect and abort the transactions of all clients. A user sees the transactional ids that it
// owns, and a user with the global permission to manage streams sees all.

// MaxTransactionList is the highest number of entries in a reply to ListTransactions or GetBlockedPartitions.
const MaxTransactionList = 1000

// ListTransactions requests a page of the open transactions, oldest first, or of all transactional ids, by id (9044). Reply: Transactions.
//
//	all u8, limit u32, prefix str32, after str32
type ListTransactions struct {
	All    bool
	Limit  uint32 // 0 or a higher value means MaxTransactionList
	Prefix string // of the ids
	After  string // Next of the previous page
}

// Code is CodeListTransactions.
func (*ListTransactions) Code() Code { return CodeListTransactions }

// Append encodes the body.
func (l *ListTransactions) Append(dst []byte) []byte {
	return appendTexts(le.AppendUint32(appendBool(dst, l.All), l.Limit), l.Prefix, l.After)
}

// Decode reads the body.
func (l *ListTransactions) Decode(src []byte) error {
	r := reader{b: src}
	*l = ListTransactions{r.bool(), r.u32(), r.str32("prefix"), r.str32("cursor")}
	return r.err()
}

// Transactions is the reply to ListTransactions.
//
//	incomplete u8, total u32, next str32, list of transactions
type Transactions struct {
	// Incomplete means that a coordinator could not be reached, and its transactions are missing.
	Incomplete   bool
	Total        uint32 // on all pages
	Next         string // empty on the last page
	Transactions []Transaction
}

// Transaction is a transactional id with its open or last transaction.
//
//	id, state, user and coordinator str32, producer id i64, epoch i16, number u64, timeout u64, started u64, age u64, partitions u32
type Transaction struct {
	ID            string
	State         string // Kafka's name: Empty, Ongoing, PrepareCommit, PrepareAbort, CompleteCommit or CompleteAbort
	User          string // the owner of the id; empty if that user has been deleted
	Coordinator   string // the name of the node
	ProducerID    int64
	ProducerEpoch int16
	Number        uint64 // distinguishes the transactions of an id; 0 = none has begun
	Timeout       uint64 // microseconds
	Started       uint64 // microseconds since 1970; 0 = none has begun
	Age           uint64 // microseconds; 0 unless the transaction is open
	// PartitionsCount is 0 unless the transaction is open.
	PartitionsCount uint32
}

// Open reports whether the transaction has begun, and has not ended in all of its partitions.
func (t *Transaction) Open() bool {
	return t.State == "Ongoing" || t.State == "PrepareCommit" || t.State == "PrepareAbort"
}

// Append encodes the payload.
func (l *Transactions) Append(dst []byte) []byte {
	return appendEach(appendStr32(le.AppendUint32(appendBool(dst, l.Incomplete), l.Total), l.Next), l.Transactions, appendTransaction)
}

// Decode reads the payload.
func (l *Transactions) Decode(src []byte) error {
	r := reader{b: src}
	*l = Transactions{r.bool(), r.u32(), r.str32("cursor"), readEach(&r, "transactions", 62, r.transaction)}
	return r.err()
}

func appendTransaction(dst []byte, t Transaction) []byte {
	dst = le.AppendUint16(appendI64(appendTexts(dst, t.ID, t.State, t.User, t.Coordinator), t.ProducerID), uint16(t.ProducerEpoch))
	dst = le.AppendUint64(le.AppendUint64(le.AppendUint64(le.AppendUint64(dst, t.Number), t.Timeout), t.Started), t.Age)
	return le.AppendUint32(dst, t.PartitionsCount)
}

func (r *reader) transaction() Transaction {
	return Transaction{
		r.str32("transactional id"), r.str32("transaction state"), r.str32("user name"), r.str32("node name"), int64(r.u64()), int16(r.u16()),
		r.u64(), r.u64(), r.u64(), r.u64(), r.u32(),
	}
}

// DescribeTransaction requests a transactional id (9045), and fails with ErrResourceNotFound for an unknown one. Reply: TransactionDetails.
//
//	id str32
type DescribeTransaction struct{ ID string }

// Code is CodeDescribeTransaction.
func (*DescribeTransaction) Code() Code { return CodeDescribeTransaction }

// Append encodes the body.
func (d *DescribeTransaction) Append(dst []byte) []byte { return appendStr32(dst, d.ID) }

// Decode reads the body.
func (d *DescribeTransaction) Decode(src []byte) error {
	r := reader{b: src}
	d.ID = r.str32("transactional id")
	return r.err()
}

// TransactionDetails is the reply to DescribeTransaction.
//
//	the transaction, group offsets u8, list of partitions
type TransactionDetails struct {
	Transaction

	GroupOffsets bool // the open transaction commits offsets of Kafka groups
	// Partitions omits those that have been deleted, and those of topics on which the user has no permission.
	Partitions []TransactionPartition
}

// TransactionPartition is a partition of an open transaction.
//
//	stream, topic and Kafka name str32, stream u32, topic u32, partition u32, first offset i64, end i64
type TransactionPartition struct {
	Stream, Topic, KafkaName       string
	StreamID, TopicID, PartitionID uint32
	// FirstOffset is that of the transaction's first message, or UnknownOffset if it has no uncommitted message here.
	FirstOffset int64
	// End is the offset that the next message will get. Both are UnknownOffset if the partition is unavailable.
	End int64
}

// Blocked returns the number of offsets that consumers cannot read before the transaction ends, or UnknownOffset.
func (p *TransactionPartition) Blocked() int64 {
	switch {
	case p.End == UnknownOffset:
		return UnknownOffset
	case p.FirstOffset == UnknownOffset:
		return 0
	}
	return p.End - p.FirstOffset
}

// Append encodes the payload.
func (d *TransactionDetails) Append(dst []byte) []byte {
	return appendEach(appendBool(appendTransaction(dst, d.Transaction), d.GroupOffsets), d.Partitions, appendTransactionPartition)
}

// Decode reads the payload.
func (d *TransactionDetails) Decode(src []byte) error {
	r := reader{b: src}
	*d = TransactionDetails{r.transaction(), r.bool(), readEach(&r, "partitions", 40, r.transactionPartition)}
	return r.err()
}

func appendTransactionPartition(dst []byte, p TransactionPartition) []byte {
	dst = le.AppendUint32(le.AppendUint32(appendTexts(dst, p.Stream, p.Topic, p.KafkaName), p.StreamID), p.TopicID)
	return appendI64(appendI64(le.AppendUint32(dst, p.PartitionID), p.FirstOffset), p.End)
}

func (r *reader) transactionPartition() TransactionPartition {
	return TransactionPartition{
		r.str32("stream name"), r.str32("topic name"), r.str32("Kafka name"), r.u32(), r.u32(), r.u32(), int64(r.u64()), int64(r.u64()),
	}
}

// AbortTransaction aborts an open transaction and fences its producer (9046). It also succeeds if that transaction has already been
// aborted, so it may be repeated. Reply: TransactionAbort.
//
//	id str32, number u64
type AbortTransaction struct {
	ID     string
	Number uint64 // of the transaction; 0 = the one that is open when the request arrives
}

// Code is CodeAbortTransaction.
func (*AbortTransaction) Code() Code { return CodeAbortTransaction }

// Append encodes the body.
func (a *AbortTransaction) Append(dst []byte) []byte {
	return le.AppendUint64(appendStr32(dst, a.ID), a.Number)
}

// Decode reads the body.
func (a *AbortTransaction) Decode(src []byte) error {
	r := reader{b: src}
	*a = AbortTransaction{r.str32("transactional id"), r.u64()}
	return r.err()
}

// TransactionAbort is the reply to AbortTransaction.
//
//	aborted u8, reason str32
type TransactionAbort struct {
	// Aborted is false if the transaction is not open, or is committing. Reason then says which.
	Aborted bool
	Reason  string
}

// Append encodes the payload.
func (a *TransactionAbort) Append(dst []byte) []byte {
	return appendStr32(appendBool(dst, a.Aborted), a.Reason)
}

// Decode reads the payload.
func (a *TransactionAbort) Decode(src []byte) error {
	r := reader{b: src}
	*a = TransactionAbort{r.bool(), r.str32("reason")}
	return r.err()
}

// GetBlockedPartitions requests the partitions in which an open transaction holds consumers back, in all topics that the user may read
// (9047). Reply: BlockedPartitions.
//
//	has stream u8, [stream id], has topic u8, [topic id]
type GetBlockedPartitions struct {
	Stream *Identifier // nil = all
	Topic  *Identifier // nil = all; it needs a stream
}

// Code is CodeGetBlockedPartitions.
func (*GetBlockedPartitions) Code() Code { return CodeGetBlockedPartitions }

// Append encodes the body.
func (g *GetBlockedPartitions) Append(dst []byte) []byte {
	for _, id := range []*Identifier{g.Stream, g.Topic} {
		if dst = appendBool(dst, id != nil); id != nil {
			dst = id.Append(dst)
		}
	}
	return dst
}

// Decode reads the body.
func (g *GetBlockedPartitions) Decode(src []byte) error {
	r := reader{b: src}
	optional := func(what string) *Identifier {
		if !r.bool() {
			return nil
		}
		return new(r.ident(what))
	}
	if *g = (GetBlockedPartitions{optional("stream id"), optional("topic id")}); g.Stream == nil && g.Topic != nil {
		r.setErr(invalid("a topic needs a stream", 0))
	}
	return r.err()
}

// BlockedPartitions is the reply to GetBlockedPartitions.
//
//	unavailable u32, total u32, list of (partition, producer id i64, age u64, incomplete u8, transactional id str32)
type BlockedPartitions struct {
	Unavailable uint32             // the number of partitions whose state is unknown
	Total       uint32             // of the blocked partitions
	Partitions  []BlockedPartition // the oldest transaction first; at most MaxTransactionList
}

// BlockedPartition is a partition with its oldest open transaction, whose FirstOffset is the last stable offset.
type BlockedPartition struct {
	TransactionPartition

	ProducerID int64
	Age        uint64 // of the transaction, in microseconds
	// Incomplete means that the transaction's coordinator could not be reached.
	Incomplete bool
	// TransactionalID is empty if Incomplete is set, if the user may not use the id, or if the id has moved on to another transaction.
	TransactionalID string
}

// Append encodes the payload.
func (b *BlockedPartitions) Append(dst []byte) []byte {
	dst = le.AppendUint32(le.AppendUint32(dst, b.Unavailable), b.Total)
	return appendEach(dst, b.Partitions, func(dst []byte, p BlockedPartition) []byte {
		dst = le.AppendUint64(appendI64(appendTransactionPartition(dst, p.TransactionPartition), p.ProducerID), p.Age)
		return appendStr32(appendBool(dst, p.Incomplete), p.TransactionalID)
	})
}

// Decode reads the payload.
func (b *BlockedPartitions) Decode(src []byte) error {
	r := reader{b: src}
	*b = BlockedPartitions{r.u32(), r.u32(), readEach(&r, "partitions", 61, func() BlockedPartition {
		return BlockedPartition{r.transactionPartition(), int64(r.u64()), r.u64(), r.bool(), r.str32("transactional id")}
	})}
	return r.err()
}
