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
func (l *ListTransactions) Append(dst []byte) []byte { return l.layout(encoder(dst)).out }

// Decode reads the body.
func (l *ListTransactions) Decode(src []byte) error { return l.layout(decoder(l, src)).err() }

func (l *ListTransactions) layout(c *coder) *coder {
	return c.bool(&l.All).u32(&l.Limit).str32(&l.Prefix, "prefix").str32(&l.After, "cursor")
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
func (l *Transactions) Append(dst []byte) []byte { return l.layout(encoder(dst)).out }

// Decode reads the payload.
func (l *Transactions) Decode(src []byte) error { return l.layout(decoder(l, src)).err() }

func (l *Transactions) layout(c *coder) *coder {
	return c.bool(&l.Incomplete).u32(&l.Total).str32(&l.Next, "cursor").list(&l.Transactions, "transactions", 62, c.transaction)
}

func (c *coder) transaction(t *Transaction) {
	c.str32(&t.ID, "transactional id").str32(&t.State, "transaction state").str32(&t.User, "user name").str32(&t.Coordinator, "node name")
	c.u64(&t.ProducerID).u16(&t.ProducerEpoch).u64(&t.Number, &t.Timeout, &t.Started, &t.Age).u32(&t.PartitionsCount)
}

// DescribeTransaction requests a transactional id (9045), and fails with ErrResourceNotFound for an unknown one. Reply: TransactionDetails.
//
//	id str32
type DescribeTransaction struct{ ID string }

// Code is CodeDescribeTransaction.
func (*DescribeTransaction) Code() Code { return CodeDescribeTransaction }

// Append encodes the body.
func (d *DescribeTransaction) Append(dst []byte) []byte { return d.layout(encoder(dst)).out }

// Decode reads the body.
func (d *DescribeTransaction) Decode(src []byte) error { return d.layout(decoder(d, src)).err() }

func (d *DescribeTransaction) layout(c *coder) *coder { return c.str32(&d.ID, "transactional id") }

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
func (d *TransactionDetails) Append(dst []byte) []byte { return d.layout(encoder(dst)).out }

// Decode reads the payload.
func (d *TransactionDetails) Decode(src []byte) error { return d.layout(decoder(d, src)).err() }

func (d *TransactionDetails) layout(c *coder) *coder {
	c.transaction(&d.Transaction)
	return c.bool(&d.GroupOffsets).list(&d.Partitions, "partitions", 40, c.transactionPartition)
}

func (c *coder) transactionPartition(p *TransactionPartition) {
	c.str32(&p.Stream, "stream name").str32(&p.Topic, "topic name").str32(&p.KafkaName, "Kafka name")
	c.u32(&p.StreamID, &p.TopicID, &p.PartitionID).u64(&p.FirstOffset, &p.End)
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
func (a *AbortTransaction) Append(dst []byte) []byte { return a.layout(encoder(dst)).out }

// Decode reads the body.
func (a *AbortTransaction) Decode(src []byte) error { return a.layout(decoder(a, src)).err() }

func (a *AbortTransaction) layout(c *coder) *coder {
	return c.str32(&a.ID, "transactional id").u64(&a.Number)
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
func (a *TransactionAbort) Append(dst []byte) []byte { return a.layout(encoder(dst)).out }

// Decode reads the payload.
func (a *TransactionAbort) Decode(src []byte) error { return a.layout(decoder(a, src)).err() }

func (a *TransactionAbort) layout(c *coder) *coder {
	return c.bool(&a.Aborted).str32(&a.Reason, "reason")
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
func (g *GetBlockedPartitions) Append(dst []byte) []byte { return g.layout(encoder(dst)).out }

// Decode reads the body.
func (g *GetBlockedPartitions) Decode(src []byte) error { return g.layout(decoder(g, src)).err() }

func (g *GetBlockedPartitions) layout(c *coder) *coder {
	if c.flagged(&g.Stream) {
		c.ident(g.Stream, "stream id")
	}
	if c.flagged(&g.Topic) {
		c.ident(g.Topic, "topic id")
	}
	if c.checking() && g.Stream == nil && g.Topic != nil {
		c.in.fail = invalid("a topic needs a stream", 0)
	}
	return c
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
func (b *BlockedPartitions) Append(dst []byte) []byte { return b.layout(encoder(dst)).out }

// Decode reads the payload.
func (b *BlockedPartitions) Decode(src []byte) error { return b.layout(decoder(b, src)).err() }

func (b *BlockedPartitions) layout(c *coder) *coder {
	return c.u32(&b.Unavailable, &b.Total).list(&b.Partitions, "partitions", 61, func(p *BlockedPartition) {
		c.transactionPartition(&p.TransactionPartition)
		c.u64(&p.ProducerID).u64(&p.Age).bool(&p.Incomplete).str32(&p.TransactionalID, "transactional id")
	})
}
