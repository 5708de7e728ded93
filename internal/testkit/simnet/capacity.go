package simnet

import (
	"slices"
	"time"
)

// segmentSize is the largest packet on a path with a [Capacity].
const segmentSize = 16 << 10

// Capacity limits a path. The zero value is unlimited.
type Capacity struct {
	Rate   int // bytes per second, which all connections share in the order of their packets
	Window int // a connection's writes block while more bytes are in transit or unread
}

// Limit sets the capacity from one host to another, also for open connections. Packets in transit keep their arrival times.
func (n *Network) Limit(from, to string, c Capacity) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.capacities[path{from, to}] = c
}

func (n *Network) capacity(p path) Capacity {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.capacities[p]
}

// transmit queues bytes on a path, and returns how long it takes until they have left. It requires n.mu.
func (n *Network) transmit(p path, bytes int) time.Duration {
	rate := n.capacities[p].Rate
	if rate == 0 {
		return 0
	}
	wait := max(0, time.Until(n.busyUntil[p])) + time.Duration(bytes)*time.Second/time.Duration(rate)
	n.busyUntil[p] = time.Now().Add(wait)
	return wait.Truncate(Tick)
}

// writeSegments may fail after a part of b, as a socket does.
func (c *Conn) writeSegments(b []byte, window int) (written int, err error) {
	size := segmentSize
	if window > 0 { // a larger packet would delay the path's other connections for longer than the window allows
		size = min(size, window)
	}
	for segment := range slices.Chunk(b, size) {
		n, err := c.writePacket(segment, window)
		if written += n; err != nil {
			return written, err
		}
	}
	return written, nil
}
