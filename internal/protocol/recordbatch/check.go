package recordbatch

import (
	"fmt"
	"math"

	"github.com/whippetmq/whippet/wire"
)

// MaxUnpackedSize is the highest limit that [Check] applies. It keeps every record within the size of an Iggy message.
const MaxUnpackedSize = wire.MaxPayloadSize

// Summary is what [Check] learns from the records of a batch.
type Summary struct {
	// MaxTimestamp is the highest timestamp, in milliseconds. Some clients leave that field of the header unset.
	MaxTimestamp int64
	// MinTimestamp is the lowest.
	MinTimestamp int64
	// UnpackedSize is the size of the Iggy batch that [AppendMessages] builds.
	UnpackedSize int
	// Keyless is the number of records with a null key.
	Keyless int

	extraGzipMembers bool // for CheckFraming: only decompression finds the end of a member
}

// Check validates a batch from a producer: the CRC, the counts and every record. It fails with [ErrTooLarge] if the records exceed limit
// bytes, either decompressed or as an Iggy batch, and decompresses little more than that. Its other errors are [ErrCorrupt] and
// [ErrInvalid].
func Check(b Batch, limit int) (Summary, error) {
	if err := b.checkCRC(); err != nil {
		return Summary{}, err
	}
	if err := checkHeader(b); err != nil {
		return Summary{}, err
	}
	return checkRecords(b, limit)
}

func (b Batch) checkCRC() error {
	if stored, computed := b.CRC(), b.computeCRC(); stored != computed {
		return fmt.Errorf("%w: the CRC is %08x, expected %08x", ErrCorrupt, stored, computed)
	}
	return nil
}

func checkRecords(b Batch, limit int) (Summary, error) {
	limit = min(limit, MaxUnpackedSize)
	d := acquireDecompressor()
	defer d.release()
	data, err := d.decompress(b, limit)
	if err != nil {
		return Summary{}, err
	}
	size, lowest, highest := int64(wire.BatchHeaderSize), int64(math.MaxInt64), int64(math.MinInt64)
	var names nameSet
	keyless := 0
	err = eachRecord(b, data, func(r *record) error {
		if r.key == nil {
			keyless++
		}
		lowest, highest = min(lowest, r.timestamp), max(highest, r.timestamp)
		n, _ := measureMessage(r, &names)
		size += n
		return nil
	})
	if err != nil {
		return Summary{}, err
	}
	if w := windowFrom(lowest); w.clamp(lowest) != lowest || w.clamp(highest) != highest {
		size += countClamped(b, data) * timestampHeaderSize
	}
	if size > int64(limit) {
		return Summary{}, tooLarge(limit)
	}
	return Summary{
		MaxTimestamp: highest, MinTimestamp: lowest, UnpackedSize: int(size), Keyless: keyless, extraGzipMembers: d.gzipMembers > 1,
	}, nil
}

// countClamped returns how many of the valid records in data need a timestamp header.
func countClamped(b Batch, data []byte) (n int64) {
	w := windowOf(b, data)
	_ = eachRecord(b, data, func(r *record) error {
		if w.clamp(r.timestamp) != r.timestamp {
			n++
		}
		return nil
	})
	return n
}

func checkHeader(b Batch) error {
	count, lastDelta := b.Count(), int32(be.Uint32(b[offLastOffsetDelta:]))
	switch {
	case count <= 0:
		return fmt.Errorf("%w: the record count is %d", ErrInvalid, count)
	case lastDelta != count-1:
		return fmt.Errorf("%w: %d records cannot end at offset delta %d", ErrInvalid, count, lastDelta)
	case b.Control():
		return fmt.Errorf("%w: producers cannot write control batches", ErrInvalid)
	case b.ProducerID() >= 0 && (b.ProducerEpoch() < 0 || b.BaseSequence() < 0):
		return fmt.Errorf("%w: producer %d has a negative epoch or sequence number", ErrInvalid, b.ProducerID())
	}
	return nil
}

func tooLarge(limit int) error {
	return fmt.Errorf("%w: its records unpack to more than %d bytes", ErrTooLarge, limit)
}
