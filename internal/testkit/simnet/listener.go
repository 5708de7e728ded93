package simnet

import (
	"net"
	"net/netip"
	"sync"
)

// address is "host:port".
type address string

func (address) Network() string  { return "tcp" }
func (a address) String() string { return string(a) }

// AddrPort is the method of *net.TCPAddr by which the gateways learn a client's address.
func (a address) AddrPort() netip.AddrPort {
	parsed, _ := netip.ParseAddrPort(string(a)) // a host name has none
	return parsed
}

func (a address) host() string {
	host, _, _ := net.SplitHostPort(string(a))
	return host
}

type listener struct {
	n       *Network
	at      address
	outside net.Listener // of a Bridge, or nil
	backlog chan net.Conn
	closed  chan struct{}
	once    sync.Once
}

// Listen listens on "host:port". It takes the address over from an earlier listener.
func (n *Network) Listen(at string) net.Listener { return n.listen(at, nil) }

func (n *Network) listen(at string, outside net.Listener) *listener {
	l := &listener{n: n, at: address(at), outside: outside, backlog: make(chan net.Conn, 1024), closed: make(chan struct{})}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.listeners[at] = l
	return l
}

// Listening reports whether a listener is open on "host:port".
func (n *Network) Listening(at string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.listeners[at] != nil
}

func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.backlog:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *listener) Close() error {
	l.once.Do(func() {
		close(l.closed)
		if l.outside != nil {
			_ = l.outside.Close()
		}
		l.n.mu.Lock()
		defer l.n.mu.Unlock()
		if l.n.listeners[string(l.at)] == l {
			delete(l.n.listeners, string(l.at))
		}
	})
	return nil
}

func (l *listener) Addr() net.Addr { return l.at }
