package recordbatch

import "fmt"

// RecordError is an [ErrInvalid] that one record of a batch causes.
type RecordError struct {
	Index  int32
	Reason string // continues "record 3"
}

func (e *RecordError) Error() string {
	return fmt.Sprintf("%v: record %d %s", ErrInvalid, e.Index, e.Reason)
}

// Unwrap returns [ErrInvalid].
func (*RecordError) Unwrap() error { return ErrInvalid }

// KeylessRecords returns the indexes of up to most records with a null key. The batch must have passed [Check] with the same limit.
func KeylessRecords(b Batch, limit, most int) (indexes []int32) {
	d := acquireDecompressor()
	defer d.release()
	data, err := d.decompress(b, min(limit, MaxUnpackedSize))
	if err != nil {
		return nil
	}
	var index int32
	_ = eachRecord(b, data, func(r *record) error { // the records are valid
		if r.key == nil && len(indexes) < most {
			indexes = append(indexes, index)
		}
		index++
		return nil
	})
	return indexes
}
