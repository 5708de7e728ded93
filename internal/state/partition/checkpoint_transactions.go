package partition

import (
	"github.com/whippetmq/whippet/internal/base/cursor"
	"github.com/whippetmq/whippet/internal/protocol/txn"
)

// The transaction table in a checkpoint:
//
//	[visible end:8][forgotten:8]
//	[idle rows:4] then per row, oldest marker first: [producer id:8][epoch:2][ended:8][its index:8]
//	[open rows:4] then per row the same, and [number:8][first offset:8][next offset:8, 0 = no batches][prepared offsets:4] and those
//	a list of aborts
//	[abort indexes:4] then per index: [index:8][lowest first offset:8][highest marker offset:8]
const (
	checkpointTransactionRow = 26
	checkpointAbortIndex     = 24
)

func appendTransactions(dst []byte, t *transactionTable) []byte {
	dst = le.AppendUint32(le.AppendUint64(le.AppendUint64(dst, t.visibleEnd), t.forgotten), uint32(t.idle.Len()))
	for e := t.idle.Front(); e != nil; e = e.Next() {
		dst = appendTransactionRow(dst, e.Value.(*transactionRow))
	}
	dst = le.AppendUint32(dst, uint32(len(t.open)))
	for _, r := range t.open {
		dst = le.AppendUint64(le.AppendUint64(le.AppendUint64(appendTransactionRow(dst, r), uint64(r.open)), r.first), r.next)
		dst = le.AppendUint32(dst, uint32(len(r.prepared)))
		for _, o := range r.prepared {
			dst = appendPreparedOffset(dst, o)
		}
	}
	dst = le.AppendUint32(appendAborts(dst, t.aborts.recent), uint32(len(t.aborts.indexes)))
	for _, x := range t.aborts.indexes {
		dst = le.AppendUint64(le.AppendUint64(le.AppendUint64(dst, x.index), x.firstOffset), x.lastMarker)
	}
	return dst
}

func appendTransactionRow(dst []byte, r *transactionRow) []byte {
	return le.AppendUint64(le.AppendUint64(appendProducer(dst, txn.Producer{ID: r.id, Epoch: r.epoch}), uint64(r.ended)), r.endedIndex)
}

// decodeTransactional reads a checkpoint of format checkpointTransactional.
func decodeTransactional(b []byte, dedup *dedupTable) (state, map[offsetKey]storedOffset, error) {
	r := new(recordCursor(b[8:]))
	t := readTransactions(r)
	if r.Err() != nil {
		return state{}, nil, r.Err()
	}
	s, offsets, err := decodeWithoutTransactions(r.Rest(), dedup)
	if err != nil {
		return state{}, nil, err
	}
	if end := t.highestOffset(); end > s.next {
		return state{}, nil, corrupt("transactions up to offset %d, next offset %d", end, s.next)
	}
	for _, row := range t.open {
		row.since = s.stamp
	}
	s.transactions, t.aborts.floor = t, max(s.keep, s.image.Boundary())
	return s, offsets, nil
}

func readTransactions(r *cursor.Cursor) *transactionTable {
	t := newTransactionTable(r.U64())
	t.forgotten = r.U64()
	for range readCount(r, checkpointTransactionRow) {
		row := readTransactionRow(r, t)
		row.element = t.idle.PushBack(row)
	}
	r.Require(t.idle.Len() <= MaxEndedTransactions, "too many ended transactions")
	var after uint64 // the first offset of the previous transaction with batches, plus one
	for range readCount(r, checkpointTransactionRow) {
		row := readTransactionRow(r, t)
		row.open, row.first, row.next = readNumber(r), r.U64(), r.U64()
		if row.batches = row.first|row.next != 0; row.batches {
			r.Require(after <= row.first && row.first < row.next, "open transactions out of order")
			after = row.first + 1
		}
		for range readCount(r, preparedOffsetLen) {
			o := readPreparedOffset(r)
			r.Require(t.prepared[o.target()] == nil, "offset is prepared twice")
			row.prepared, t.prepared[o.target()] = append(row.prepared, o), row
		}
		t.open = append(t.open, row)
	}
	t.aborts.recent = readAborts(r)
	for range readCount(r, checkpointAbortIndex) {
		x := &abortIndex{r.U64(), r.U64(), r.U64()}
		r.Require(x.index != 0 && x.firstOffset < x.lastMarker, "invalid abort index")
		t.aborts.indexes = append(t.aborts.indexes, x)
	}
	return t
}

// readTransactionRow reads the fields that all rows have, and adds the row to t.rows.
func readTransactionRow(r *cursor.Cursor, t *transactionTable) *transactionRow {
	producer := readProducer(r)
	row := &transactionRow{id: producer.ID, standing: standing{epoch: producer.Epoch, ended: txn.Number(r.U64())}, endedIndex: r.U64()}
	r.Require(t.rows[row.id] == nil, "two rows of one transactional producer")
	t.rows[row.id] = row
	return row
}

// highestOffset returns the lowest next offset that a partition with this table can have.
func (t *transactionTable) highestOffset() uint64 {
	end := t.visibleEnd
	for _, r := range t.open {
		end = max(end, r.next)
		for _, o := range r.prepared {
			if o.Kind != external {
				end = max(end, o.Offset, o.Offset+1) // the sum may overflow
			}
		}
	}
	for _, x := range t.aborts.recent {
		end = max(end, x.MarkerOffset)
	}
	for _, x := range t.aborts.indexes {
		end = max(end, x.lastMarker)
	}
	return end
}
