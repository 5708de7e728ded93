package record

import (
	"math/bits"
	"sync"
)

// Buffer is pooled memory for records that are being read or decrypted. It has one owner, from GetBuffer until Free.
type Buffer struct {
	// Bytes is at least as long as was asked for. It is not zeroed.
	Bytes []byte

	class int // 0 = not pooled
}

// Size class c holds buffers of 2^c bytes.
const (
	minClass = 12 // 4 KiB
	maxClass = 26 // 64 MiB; larger buffers are left to the garbage collector
)

var bufferPools [maxClass + 1]sync.Pool

// GetBuffer returns a buffer of at least n bytes.
func GetBuffer(n int) *Buffer {
	class := max(minClass, bits.Len(uint(n-1)))
	if class > maxClass {
		return &Buffer{Bytes: make([]byte, n)}
	}
	if b, ok := bufferPools[class].Get().(*Buffer); ok {
		return b
	}
	return &Buffer{Bytes: make([]byte, 1<<class), class: class}
}

// Free returns the buffer to its pool. No slice of it may be used afterwards.
func (b *Buffer) Free() {
	if b.class > 0 {
		bufferPools[b.class].Put(b)
	}
}
