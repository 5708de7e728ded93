package partition

import (
	"encoding/binary"
	"slices"

	"github.com/whippetmq/whippet/internal/storage/record"
)

var le = binary.LittleEndian

// The producer tables in a checkpoint, Iggy's and then Kafka's:
//
//	[highest forgotten id + 1:8][rows:4, with checkpointRetains] then per row, longest idle first:
//	[id:8][used:8][epoch:2][batches:2, with checkpointNamed] and per batch, oldest first: [base offset:8][first sequence:4][count:4]
//	and, with checkpointNamed, [renames:4][fingerprint:4]
const (
	checkpointTable    = 12
	checkpointProducer = 20
	checkpointBatch    = 16
	checkpointRetains  = 1 << 31 // producerTable.retains
	checkpointNamed    = 1 << 15 // a batch of the row has a naming
	checkpointNaming   = 8
)

func (b producerBatch) named() bool { return b.naming != record.Naming{} }

// applied reports whether any table has applied state; ps may be nil.
func (ps *producers) applied() bool {
	for t := range ps.all {
		if t.byUse.Len() > 0 || t.forgotten > 0 || t.retains {
			return true
		}
	}
	return false
}

func appendProducers(dst []byte, ps *producers) []byte {
	if ps == nil {
		return append(dst, make([]byte, checkpointTable*int(record.Protocols))...)
	}
	for t := range ps.all {
		rows := uint32(t.byUse.Len())
		if t.retains {
			rows |= checkpointRetains
		}
		dst = le.AppendUint32(le.AppendUint64(dst, t.forgotten), rows)
		for e := t.byUse.Front(); e != nil; e = e.Next() {
			r := e.Value.(*producerRow)
			dst = le.AppendUint64(le.AppendUint64(dst, r.id), r.used)
			batches, named := uint16(len(r.committed)), slices.ContainsFunc(r.committed, producerBatch.named)
			if named {
				batches |= checkpointNamed
			}
			dst = le.AppendUint16(le.AppendUint16(dst, r.committed[0].epoch), batches)
			for _, b := range r.committed {
				dst = le.AppendUint32(le.AppendUint32(le.AppendUint64(dst, b.offset), b.first), b.count)
				if named {
					dst = le.AppendUint32(le.AppendUint32(dst, b.naming.Renames), b.naming.Fingerprint)
				}
			}
		}
	}
	return dst
}

// decodeProducers fills the tables of s, and returns the bytes after them.
func decodeProducers(b []byte, s *state) (_ []byte, err error) {
	for protocol := range record.Protocols {
		if len(b) < checkpointTable {
			return nil, corrupt("checkpoint ends before its producers")
		}
		t, rows := s.table(protocol), le.Uint32(b[8:])
		t.forgotten, b = le.Uint64(b), b[checkpointTable:]
		t.retains, rows = rows&checkpointRetains != 0, rows&^checkpointRetains
		if rows > maxRetainedProducers || rows > MaxProducers && !t.retains {
			return nil, corrupt("%d producers", rows)
		}
		for range rows {
			if b, err = t.decodeRow(b, s.stamp); err != nil {
				return nil, err
			}
		}
	}
	return b, nil
}

// decodeRow adds one row. now is the entry time of the checkpoint.
func (t *producerTable) decodeRow(b []byte, now uint64) ([]byte, error) {
	if len(b) < checkpointProducer {
		return nil, corrupt("producer of %d bytes", len(b))
	}
	id, used, epoch, batches := le.Uint64(b), le.Uint64(b[8:]), le.Uint16(b[16:]), int(le.Uint16(b[18:]))
	b = b[checkpointProducer:]
	named, size := batches&checkpointNamed != 0, checkpointBatch
	if named {
		batches, size = batches&^checkpointNamed, size+checkpointNaming
	}
	switch newest := t.byUse.Back(); {
	case batches == 0 || batches > RememberedBatches || batches*size > len(b):
		return nil, corrupt("producer %d with %d batches in %d bytes", id, batches, len(b))
	case t.rows[id] != nil:
		return nil, corrupt("two rows of producer %d", id)
	case used > now, newest != nil && newest.Value.(*producerRow).used > used:
		return nil, corrupt("producers out of order of use")
	}
	for range batches {
		batch := producerBatch{offset: le.Uint64(b), first: le.Uint32(b[8:]), count: le.Uint32(b[12:]), epoch: epoch}
		if named {
			batch.naming = record.Naming{Renames: le.Uint32(b[16:]), Fingerprint: le.Uint32(b[20:])}
		}
		t.record(sequenced{producerBatch: batch, producer: id}, used)
		b = b[size:]
	}
	if named && !slices.ContainsFunc(t.rows[id].committed, producerBatch.named) {
		return nil, corrupt("producer %d with empty namings", id)
	}
	return b, nil
}
