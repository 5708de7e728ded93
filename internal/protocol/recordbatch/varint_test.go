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
			if got, next := readVarint(data, 0); got != want || (next == failed) != (n <= 0) || n > 0 && next != n {
				t.Fatalf("%x: %d of %d bytes, want %d of %d", data, got, next, want, n)
			}
		}
	}
}
