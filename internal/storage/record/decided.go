package record

// Decided records leave a cluster without their transactions: a committed batch as a plain one, and everything that is hidden as a gap.
// So offsets stay dense, and whoever appends the records to another log needs no transaction state.

// AppendCommitted appends a decrypted packed or compressed record of a committed transaction as a plain one, with the header of
// PutExportHeader.
func AppendCommitted(dst, record []byte) []byte {
	dst = append(dst, record...)
	plain := dst[len(dst)-len(record):]
	PutExportHeader(plain, record)
	ClearTransaction(plain)
	return dst
}

// AppendHidden appends the gap that stands for a marker, a gap or an aborted batch. It needs only the header, which is never encrypted.
func AppendHidden(dst, header []byte) []byte {
	at := Position{Partition: le.Uint32(header[offPartition:]), Offset: BaseOffset(header), Timestamp: BaseTimestamp(header)}
	return AppendGap(dst, at, MessageCount(header))
}

// PackCommitted is Pack for a batch that may belong to a committed transaction. Such a batch becomes a plain one without a sequence.
func PackCommitted(record []byte, sum Summary) Digest {
	transactional := clearKafkaTransaction(record[HeaderSize:])
	digest := Pack(record, sum)
	if transactional {
		ClearSequence(record)
	}
	return digest
}
