package reader

import "github.com/whippetmq/whippet/internal/storage/record"

// convertedHeaderSize covers the header of a Kafka batch, and the record in one that is a marker.
const convertedHeaderSize = 78

// exemption returns how much of the next record's header does not count against Query.MaxBytes. A packed record has Kafka's in its body.
func (rd *read) exemption(packed bool) int {
	size := record.HeaderSize
	if !packed {
		size -= convertedHeaderSize
	}
	return min(size, rd.query.HeaderAllowance-rd.exempt)
}

// expectedExemption estimates the exemptions of the rest of a read, given the average length of the records.
func (rd *read) expectedExemption(length int64) int {
	left := int64(rd.query.HeaderAllowance - rd.exempt)
	if left == 0 {
		return 0
	}
	return int(min(left, int64(rd.bytesLeft)/max(length-record.HeaderSize, 1)*record.HeaderSize))
}

// appendStored adds a record in the form AsStored. The caller deducts its whole length from bytesLeft.
func (rd *read) appendStored(stored Record) {
	exempt := rd.exemption(record.IsPacked(stored.Data))
	rd.stored = append(rd.stored, stored)
	rd.Bytes, rd.exempt, rd.bytesLeft = rd.Bytes+len(stored.Data), rd.exempt+exempt, rd.bytesLeft+exempt
}
