package socket

import (
	"crypto/tls"
	"net"
	"sync"
	"sync/atomic"
)

const (
	// readAheadSize holds the requests that a Kafka producer has in flight by default: five of 16 KiB.
	readAheadSize = 80 << 10
	// maxReadAheads bounds the memory of readers that wait for something else while they hold bytes.
	maxReadAheads = 32
)

// ReadAheadPool lends memory to the Readers of a server. The zero value is ready.
type ReadAheadPool struct {
	lent atomic.Int32
	free sync.Pool
}

// get returns nil if the pool is nil or exhausted.
func (p *ReadAheadPool) get() *[readAheadSize]byte {
	if p == nil {
		return nil
	}
	if p.lent.Add(1) > maxReadAheads {
		p.lent.Add(-1)
		return nil
	}
	if b, ok := p.free.Get().(*[readAheadSize]byte); ok {
		return b
	}
	return new([readAheadSize]byte)
}

// readAhead holds the bytes that a read has received beyond its caller's buffer. It has memory only while there are some.
type readAhead struct {
	pool   *ReadAheadPool // nil = do not read ahead
	lender *ReadAheadPool // of memory
	memory *[readAheadSize]byte
	bytes  []byte
}

// borrow returns memory to read into, or nil. keep must follow.
func (a *readAhead) borrow() []byte {
	if a.lender, a.memory = a.pool, a.pool.get(); a.memory == nil {
		return nil
	}
	return a.memory[:]
}

// keep holds a part of the memory, and returns the memory if that part is empty.
func (a *readAhead) keep(bytes []byte) {
	if a.bytes = bytes; len(bytes) == 0 && a.memory != nil {
		a.lender.free.Put(a.memory)
		a.lender.lent.Add(-1)
		a.memory, a.bytes = nil, nil
	}
}

// Reader reads from a connection, for one goroutine at a time.
type Reader struct {
	read  func([]byte) (int, error)
	ahead *readAhead // that of the Gatherer, if there is one below TLS
}

// NewReader returns a Reader that does not read ahead.
func NewReader(conn net.Conn) *Reader {
	if secure, ok := conn.(*tls.Conn); ok {
		if below, ok := secure.NetConn().(*Gatherer); ok {
			return &Reader{conn.Read, below.in.ahead}
		}
	}
	ahead := new(readAhead)
	return &Reader{readFunc(conn, ahead), ahead}
}

// Read implements io.Reader.
func (r *Reader) Read(b []byte) (int, error) { return r.read(b) }

// ReadAhead lets a read also take further bytes that have arrived, which saves system calls at the cost of a copy. A nil pool ends that.
// It has an effect only on Linux. The caller must call Release once it has stopped reading.
func (r *Reader) ReadAhead(pool *ReadAheadPool) { r.ahead.pool = pool }

// Buffered returns how many bytes have been read ahead. Below TLS it counts encrypted bytes.
func (r *Reader) Buffered() int { return len(r.ahead.bytes) }

// Release discards the bytes that have been read ahead.
func (r *Reader) Release() { r.ahead.keep(nil) }
