// Package simnet is an in-memory TCP network with delays and faults, for tests in the virtual time of testing/synctest. It also works in
// real time, where a [Bridge] connects it to real sockets.
//
// Writes do not block, unless [Conn.LimitWindow] or [Network.Limit] has set a window: virtual time stops while a goroutine
// waits for a mutex whose holder is blocked.
package simnet

import (
	"context"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"syscall"
	"time"
)

const (
	// Tick is the granularity of arrival times. It makes events coincide, so that their goroutines run concurrently.
	Tick = 200 * time.Microsecond
	// userTimeout is how long written bytes may stay unacknowledged before the connection breaks, like TCP_USER_TIMEOUT on peer links.
	userTimeout = time.Second
	// keepAlive is when the end that does not write notices that.
	keepAlive = 15 * time.Second
	// synInterval is the time between two attempts of a dial that gets no answer.
	synInterval = 100 * time.Millisecond
)

// path is the direction from one host to another.
type path struct{ from, to string }

// Network connects hosts, which are named by their IP addresses. It is safe for concurrent use.
type Network struct {
	mu        sync.Mutex // taken before the mutex of a Conn
	rng       *rand.Rand
	listeners map[string]*listener
	conns     []*Conn // the open ends, oldest first
	cuts      map[path]bool
	delays    map[path]time.Duration
	frozen    map[string]bool
	blocks    map[path]bool
	rejects   map[path]bool

	capacities map[path]Capacity
	busyUntil  map[path]time.Time // when the last queued packet has left
}

// New returns a network without faults. The seed determines the delays.
func New(seed uint64) *Network {
	return &Network{
		rng: rand.New(rand.NewPCG(seed, 1)), listeners: map[string]*listener{},
		cuts: map[path]bool{}, delays: map[path]time.Duration{}, frozen: map[string]bool{},
		blocks: map[path]bool{}, rejects: map[path]bool{}, capacities: map[path]Capacity{}, busyUntil: map[path]time.Time{},
	}
}

// Dialer opens connections from one host.
type Dialer func(ctx context.Context, address string) (net.Conn, error)

// Dial implements the Go client's Dialer.
func (d Dialer) Dial(ctx context.Context, address string) (net.Conn, error) { return d(ctx, address) }

// Dialer returns the dialer of a host. Its connections are of type *Conn.
func (n *Network) Dialer(from string) Dialer {
	return func(ctx context.Context, to string) (net.Conn, error) {
		out := path{from, address(to).host()}
		fail := func(err error) (net.Conn, error) {
			return nil, &net.OpError{Op: "dial", Net: "tcp", Addr: address(to), Err: err}
		}
		for {
			n.mu.Lock()
			silent, pause, l := n.cuts[out] || n.cuts[path{out.to, from}] || n.blocks[out] || n.frozen[from], n.delay(out), n.listeners[to]
			n.mu.Unlock()
			if silent {
				pause = synInterval
			}
			select {
			case <-time.After(pause):
			case <-ctx.Done():
				return fail(ctx.Err())
			}
			if silent {
				continue
			}
			if c := n.connect(from, l); c != nil {
				return c, nil
			}
			return fail(syscall.ECONNREFUSED)
		}
	}
}

// connect returns nil if the listener is missing or closed, if its backlog is full, or if a firewall rejects the connection.
func (n *Network) connect(from string, l *listener) *Conn {
	n.mu.Lock()
	defer n.mu.Unlock()
	if l == nil || n.listeners[string(l.at)] != l || len(l.backlog) == cap(l.backlog) || n.rejects[path{from, l.at.host()}] {
		return nil
	}
	near, far := newPair(n, address(from+":0"), l.at)
	n.conns = append(n.conns, near, far)
	n.applyFaults(near)
	n.applyFaults(far)
	l.backlog <- far
	return near
}

// delay returns the transit time of a packet that is sent now. It requires n.mu.
func (n *Network) delay(p path) time.Duration {
	most := 3 * Tick
	if d := n.delays[p]; d > 0 {
		most = d
	}
	at := time.Now().Add(time.Duration(n.rng.Int64N(int64(most))))
	return time.Until(at.Truncate(Tick).Add(Tick))
}

// applyFaults requires n.mu.
func (n *Network) applyFaults(c *Conn) {
	c.setFaults(c.severed || n.cuts[c.inbound] || n.blocks[c.dialed], n.frozen[c.inbound.from] || n.frozen[c.inbound.to])
}

// Cut drops, or again delivers, the packets from one host to another. A connection with unacknowledged bytes breaks after a second.
func (n *Network) Cut(from, to string, on bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.cuts[path{from, to}] = on
	for _, c := range n.conns {
		if c.inbound == (path{from, to}) {
			n.applyFaults(c)
		}
	}
}

// Block is a stateful firewall: it cuts the connections that one host opens to another, but not those that the other opens.
func (n *Network) Block(from, to string, on bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.blocks[path{from, to}] = on
	for _, c := range n.conns {
		if c.dialed == (path{from, to}) {
			n.applyFaults(c)
		}
	}
}

// Reject is a firewall that resets the connections between two hosts and refuses new ones, in both directions.
func (n *Network) Reject(a, b string, on bool) {
	n.mu.Lock()
	n.rejects[path{a, b}], n.rejects[path{b, a}] = on, on
	n.mu.Unlock()
	for _, c := range n.Conns(a) {
		if on && c.inbound.from == b {
			c.fail(syscall.ECONNRESET)
			c.peer.fail(syscall.ECONNRESET)
		}
	}
}

// Freeze makes a host look like a hung process, or ends that. Its kernel accepts connections and acknowledges bytes, so nothing breaks,
// but nothing arrives in either direction until it is thawed.
func (n *Network) Freeze(host string, on bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.frozen[host] = on
	for _, c := range n.conns {
		if c.inbound.from == host || c.inbound.to == host {
			n.applyFaults(c)
		}
	}
}

// SlowDown delays the packets from one host to another by up to most. 0 restores the usual delay.
func (n *Network) SlowDown(from, to string, most time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.delays[path{from, to}] = most
}

// Conns returns the connection ends that a host has open, oldest first.
func (n *Network) Conns(host string) []*Conn {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(n.conns), func(c *Conn) bool { return c.inbound.to != host })
}

// CloseAll closes a host's listeners and connections, as the kernel does when a process exits.
func (n *Network) CloseAll(host string) {
	var listeners []*listener
	n.mu.Lock()
	for _, l := range n.listeners {
		if l.at.host() == host {
			listeners = append(listeners, l)
		}
	}
	n.mu.Unlock()
	for _, l := range listeners {
		_ = l.Close()
	}
	ends := n.Conns(host)
	n.fail(net.ErrClosed, ends...)
	for _, c := range ends {
		c.CloseWrite()
	}
}

// ResetSome breaks a random half of a host's connections.
func (n *Network) ResetSome(host string, rng *rand.Rand) {
	for _, c := range n.Conns(host) {
		if rng.IntN(2) == 0 {
			c.fail(syscall.ECONNRESET)
			c.peer.fail(syscall.ECONNRESET)
		}
	}
}
