package wire

// DeleteTransactionalID deletes an id without an open transaction, so that another user can take it (9048). It also succeeds if the id
// is unknown, so it may be repeated. Reply: TransactionalIDDeletion.
//
//	id str32, producer
type DeleteTransactionalID struct {
	ID       string
	Producer TransactionProducer // from DescribeTransaction; the request is refused if the id has had a newer one since
}

// Code is CodeDeleteTransactionalID.
func (*DeleteTransactionalID) Code() Code { return CodeDeleteTransactionalID }

// Append encodes the body.
func (q *DeleteTransactionalID) Append(dst []byte) []byte { return q.layout(encoder(dst)).out }

// Decode reads the body.
func (q *DeleteTransactionalID) Decode(src []byte) error { return q.layout(decoder(q, src)).err() }

func (q *DeleteTransactionalID) layout(c *coder) *coder {
	return c.str32(&q.ID, "transactional id").producer(&q.Producer)
}

// TransactionalIDDeletion is the reply to DeleteTransactionalID.
//
//	deleted u8, reason str32
type TransactionalIDDeletion struct {
	// Deleted is false if the id is in use. Reason then says how.
	Deleted bool
	Reason  string
}

// Append encodes the payload.
func (d *TransactionalIDDeletion) Append(dst []byte) []byte { return d.layout(encoder(dst)).out }

// Decode reads the payload.
func (d *TransactionalIDDeletion) Decode(src []byte) error { return d.layout(decoder(d, src)).err() }

func (d *TransactionalIDDeletion) layout(c *coder) *coder {
	return c.bool(&d.Deleted).str32(&d.Reason, "reason")
}
