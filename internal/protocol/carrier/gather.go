package carrier

import (
	"net"
	"sync"
)

// maxGathered is how much of what TLS encrypts is written at a time.
const maxGathered = 256 << 10

var gathered = sync.Pool{New: func() any { return new([maxGathered + 32<<10]byte) }}

// Gather wraps a listener below TLS, so that its connections write all TLS records between Cork and Flush with one system call. TLS alone
// writes each 16 KiB record separately, and wakes the client for each.
func Gather(ln net.Listener) net.Listener { return gatherListener{ln} }

type gatherListener struct{ net.Listener }

func (l gatherListener) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &Gatherer{Conn: nc}, nil
}

// Gatherer is a connection of Gather.
type Gatherer struct {
	net.Conn
	mu   sync.Mutex
	room *[maxGathered + 32<<10]byte // nil = nothing is buffered
	n    int                         // bytes in it
}

// NetConn is the connection below.
func (g *Gatherer) NetConn() net.Conn { return g.Conn }

// Cork buffers writes until Flush, as far as the buffer allows.
func (g *Gatherer) Cork() {
	g.mu.Lock()
	g.room = gathered.Get().(*[maxGathered + 32<<10]byte)
	g.mu.Unlock()
}

// Flush ends Cork.
func (g *Gatherer) Flush() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	err := g.flush()
	gathered.Put(g.room)
	g.room = nil
	return err
}

func (g *Gatherer) flush() error {
	if g.n == 0 {
		return nil
	}
	_, err := g.Conn.Write(g.room[:g.n])
	g.n = 0
	return err
}

// Write implements net.Conn.
func (g *Gatherer) Write(p []byte) (int, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.room == nil {
		return g.Conn.Write(p)
	}
	if g.n+len(p) > len(g.room) {
		if err := g.flush(); err != nil {
			return 0, err
		}
	}
	if len(p) > len(g.room) {
		return g.Conn.Write(p)
	}
	g.n += copy(g.room[g.n:], p)
	return len(p), nil
}
