package journal

import (
	"encoding/binary"
	"errors"
	"path/filepath"

	"github.com/zeebo/xxh3"
)

var le = binary.LittleEndian

// FileName is the name of the journal in a node's directory.
const FileName = "journal"

const (
	fileMagic     = "WPJRNL\x00"
	formatVersion = 1

	// Every sector has its own number and checksum. A crash keeps or loses whole sectors, so a torn write leaves valid sectors of the
	// previous lap, and corruption leaves invalid ones.
	sectorSize    = 512
	sectorHeader  = 24
	sectorPayload = sectorSize - sectorHeader - 8
	// Batches are whole pages, so that a write never touches the page of an earlier batch.
	pageSectors = 8
	pageSize    = pageSectors * sectorSize

	recordHeader = 16
)

// Record is a copy of bytes that were written to a file. Paths are relative to the journal's directory, with slashes.
type Record struct {
	Guard  string // the record is void once this file is gone
	File   string
	Offset int64
	Data   [][]byte
}

func (r *Record) dataBytes() (n int) {
	for _, b := range r.Data {
		n += len(b)
	}
	return n
}

func (r *Record) encodedBytes() int { return recordHeader + len(r.Guard) + len(r.File) + r.dataBytes() }

// encodeHeader returns the first page of a journal whose ring has so many sectors.
func encodeHeader(sectors uint64) []byte {
	b := make([]byte, pageSize)
	copy(b, fileMagic)
	b[7] = formatVersion
	le.PutUint64(b[8:], sectors)
	le.PutUint64(b[56:], xxh3.Hash(b[:56]))
	return b
}

// sectorOffset is the file position of a sector in a ring of so many.
func sectorOffset(number, sectors uint64) int64 { return pageSize + int64(number%sectors)*sectorSize }

// batchSectors is the length of a batch with so many bytes of records.
func batchSectors(bytes int) uint64 {
	const pagePayload = pageSectors * sectorPayload
	return uint64(max(1, (bytes+pagePayload-1)/pagePayload)) * pageSectors
}

// encodeBatch fills dst, which is batchSectors(bytes) long, with a batch that starts at sector first.
func encodeBatch(dst []byte, first, tail uint64, entries []Entry, bytes int) {
	clear(dst[len(dst)-pageSize:])
	at := 0
	put := func(b []byte) {
		for len(b) > 0 {
			start := at/sectorPayload*sectorSize + sectorHeader
			n := copy(dst[start+at%sectorPayload:start+sectorPayload], b)
			b, at = b[n:], at+n
		}
	}
	head := make([]byte, 0, 256)
	for i := range entries {
		r := &entries[i].Record
		head = le.AppendUint64(head[:0], uint64(r.Offset))
		head = le.AppendUint32(head, uint32(r.dataBytes()))
		head = le.AppendUint16(le.AppendUint16(head, uint16(len(r.Guard))), uint16(len(r.File)))
		head = append(append(head, r.Guard...), r.File...)
		put(head)
		for _, b := range r.Data {
			put(b)
		}
	}
	for i := range len(dst) / sectorSize {
		s := dst[i*sectorSize:][:sectorSize]
		le.PutUint64(s, first+uint64(i))
		le.PutUint64(s[8:], tail)
		le.PutUint32(s[16:], uint32(i))
		le.PutUint32(s[20:], uint32(bytes))
		le.PutUint64(s[sectorSize-8:], xxh3.Hash(s[:sectorSize-8]))
	}
}

// sector is the header of a valid sector.
type sector struct {
	number uint64 // counts through all laps
	tail   uint64 // first sector of the oldest batch that is still needed
	first  uint64 // first sector of its batch
	bytes  int    // of the batch's records
}

func decodeSector(b []byte) (s sector, valid bool) {
	s = sector{number: le.Uint64(b), tail: le.Uint64(b[8:]), bytes: int(le.Uint32(b[20:]))}
	index := uint64(le.Uint32(b[16:]))
	s.first = s.number - index
	return s, le.Uint64(b[sectorSize-8:]) == xxh3.Hash(b[:sectorSize-8]) && index <= s.number && s.tail <= s.first
}

var errMalformed = errors.New("malformed record")

// decodeRecords returns the records of a batch, whose data points into b.
func decodeRecords(b []byte) (records []Record, err error) {
	for len(b) > 0 {
		if len(b) < recordHeader {
			return nil, errMalformed
		}
		offset, data := le.Uint64(b), uint64(le.Uint32(b[8:]))
		guard, file := uint64(le.Uint16(b[12:])), uint64(le.Uint16(b[14:]))
		b = b[recordHeader:]
		if guard+file+data > uint64(len(b)) || offset >= 1<<32 {
			return nil, errMalformed
		}
		r := Record{string(b[:guard]), string(b[guard : guard+file]), int64(offset), [][]byte{b[guard+file:][:data]}}
		if !filepath.IsLocal(r.Guard) || !filepath.IsLocal(r.File) {
			return nil, errMalformed
		}
		records, b = append(records, r), b[guard+file+data:]
	}
	return records, nil
}
