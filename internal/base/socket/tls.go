package socket

import (
	"crypto/tls"
	"net"
	"sync"
)

// RecordSize is the most plaintext in a TLS record.
const RecordSize = 16 << 10

var records = sync.Pool{New: func() any { return new([RecordSize]byte) }}

// writeBuffers is buffers.WriteTo. That alone would cost TLS at least one record and one system call for each buffer.
func writeBuffers(conn net.Conn, buffers *net.Buffers) (written int64, err error) {
	secure, ok := conn.(*tls.Conn)
	if !ok {
		return buffers.WriteTo(conn)
	}
	left := 0
	for _, b := range *buffers {
		left += len(b)
	}
	below, ok := secure.NetConn().(*Gatherer)
	corked := ok && left > RecordSize && secure.Handshake() == nil && below.Cork() // a corked handshake would wait forever
	joined := records.Get().(*[RecordSize]byte)
	defer records.Put(joined)
	for left > 0 && err == nil {
		record := front(*buffers, joined[:min(left, RecordSize)])
		if left -= len(record); left == 0 && corked {
			// Unlike Flush, this blocks inside the Write of TLS, which its Close interrupts instead of waiting to send an alert.
			below.flushWithNextWrite()
		}
		var n int
		n, err = secure.Write(record)
		consume(buffers, n)
		written += int64(n)
	}
	return written, err
}

// front returns the first len(scratch) bytes of buffers. It copies them to scratch unless they are contiguous.
func front(buffers net.Buffers, scratch []byte) []byte {
	if len(buffers[0]) >= len(scratch) {
		return buffers[0][:len(scratch)]
	}
	for n := 0; n < len(scratch); buffers = buffers[1:] {
		n += copy(scratch[n:], buffers[0])
	}
	return scratch
}

// consume takes n bytes off the front.
func consume(buffers *net.Buffers, n int) {
	rest := *buffers
	for len(rest) > 0 && len(rest[0]) <= n {
		n -= len(rest[0])
		rest = rest[1:]
	}
	if len(rest) > 0 {
		rest[0] = rest[0][n:]
	}
	*buffers = rest
}
