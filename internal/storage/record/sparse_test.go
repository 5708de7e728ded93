package record

import (
	"errors"
	"testing"
)

// A backup is untrusted, so a valid checksum does not make a sparse record valid.
func TestMalformedSparseRecords(t *testing.T) {
	for name, c := range map[string]struct {
		edit func(record []byte)
		want error
	}{
		"valid":                   {func([]byte) {}, nil},
		"message below the range": {func(b []byte) { setKeptRange(b, 6, 9) }, ErrMalformedKept},
		"ends without a message":  {func(b []byte) { setKeptRange(b, 2, 10) }, ErrMalformedKept},
		"transactional":           {func(b []byte) { b[offFlags] |= flagTransactional }, ErrMalformedKept},
		"with a producer":         {func(b []byte) { PutSequence(b, Sequence{}) }, ErrMalformedKept},
		"with a request":          {func(b []byte) { b[offRequest] = 1 }, ErrMalformedKept},
	} {
		var builder KeptBuilder
		builder.Add(&Run{Base: 5}, make([]byte, frameHeaderSize))
		builder.Add(&Run{Base: 8}, make([]byte, frameHeaderSize))
		record := builder.FinishSparse(2, 2)
		c.edit(record)
		StampSparse(record, 0, 1, 1)
		if err := VerifyKept(record); !errors.Is(err, c.want) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
