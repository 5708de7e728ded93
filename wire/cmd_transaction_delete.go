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
func (q *DeleteTransactionalID) Append(dst []byte) []byte {
	return q.Producer.append(appendStr32(dst, q.ID))
}

// Decode reads the body.
func (q *DeleteTransactionalID) Decode(src []byte) error {
	r := reader{b: src}
	*q = DeleteTransactionalID{r.str32("transactional id"), r.transactionProducer()}
	return r.err()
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
func (d *TransactionalIDDeletion) Append(dst []byte) []byte {
	return appendStr32(appendBool(dst, d.Deleted), d.Reason)
}

// Decode reads the payload.
func (d *TransactionalIDDeletion) Decode(src []byte) error {
	r := reader{b: src}
	*d = TransactionalIDDeletion{r.bool(), r.str32("reason")}
	return r.err()
}
