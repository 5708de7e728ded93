package gateway

const (
	// StuckTicks is how long a connection may go without a reply once the node's disk hangs. By then the other nodes have elected new
	// leaders, and a long poll of Kafka's default length has returned.
	StuckTicks = 7
	// MaxStuck is the number of closed connections that still wait for the disk, from which a gateway closes no more. Each may occupy a
	// thread, and a client whose partition has no other replica keeps coming back.
	MaxStuck = 1024
)

// StuckCounter counts the ticks in which a connection has had requests and no reply.
type StuckCounter struct{ replies, ticks uint32 }

// Tick takes the connection's number of replies so far, and returns the count.
func (s *StuckCounter) Tick(replies uint32, waiting bool) uint32 {
	if !waiting || replies != s.replies {
		*s = StuckCounter{replies: replies}
	}
	if waiting {
		s.ticks++
	}
	return s.ticks
}
