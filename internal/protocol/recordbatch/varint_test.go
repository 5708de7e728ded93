package recordbatch

import (
	"encoding/binary"
	"testing"
)

func TestShortVarintsMatchTheStandardLibrary(t *testing.T) {
	t.Parallel()
	for i := range 1 << 16 {
		for _, data := range [][]byte{{byte(i)}, {byte(i), byte(i >> 8)}, {byte(i), byte(i >> 8), 1}} {
			want, n := binary.Varint(data)
			r := reader{data: data}
			if got := r.varint(); int64(got) != want || r.failed != (n <= 0) || n > 0 && len(r.data) != len(data)-n {
				t.Fatalf("%x: %d with %d bytes left, failed = %t; want %d of %d bytes", data, got, len(r.data), r.failed, want, n)
			}
		}
	}
}
