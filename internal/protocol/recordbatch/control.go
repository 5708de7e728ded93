package recordbatch

// Marker is the content of a control batch.
type Marker struct {
	Offset        int64
	Timestamp     int64 // milliseconds
	LeaderEpoch   int32
	ProducerID    int64
	ProducerEpoch int16
	Commit        bool
}

// AppendMarker appends the control batch that ends a transaction. Its one record has the key (version 0, type) and the value (version 0,
// coordinator epoch 0).
func AppendMarker(dst []byte, m Marker) []byte {
	var key [4]byte
	var value [6]byte
	if m.Commit {
		key[3] = 1
	}
	start := len(dst)
	r := record{key: key[:], value: value[:]}
	dst = r.append(append(dst, make([]byte, HeaderSize)...), 0, 0)
	b := Batch(dst[start:])
	b.Stamp(m.Offset, m.LeaderEpoch)
	be.PutUint32(b[offLength:], uint32(len(b)-offLeaderEpoch))
	b[offMagic] = magic
	be.PutUint16(b[offAttributes:], attrControl)
	be.PutUint64(b[offBaseTimestamp:], uint64(m.Timestamp))
	be.PutUint64(b[offMaxTimestamp:], uint64(m.Timestamp))
	be.PutUint32(b[offCount:], 1)
	b.SetTransactional(m.ProducerID, m.ProducerEpoch, -1)
	return dst
}

// SetTransactional makes a batch part of a producer's transaction, and recomputes the CRC.
func (b Batch) SetTransactional(producerID int64, epoch int16, baseSequence int32) {
	be.PutUint16(b[offAttributes:], b.attributes()|attrTransactional)
	be.PutUint64(b[offProducerID:], uint64(producerID))
	be.PutUint16(b[offProducerEpoch:], uint16(epoch))
	be.PutUint32(b[offBaseSequence:], uint32(baseSequence))
	be.PutUint32(b[offCRC:], b.computeCRC())
}
