package gateway

const (
	// StuckTicks is how long a request may go without a reply once the node's disk hangs. By then the other nodes have elected new
	// leaders, and a long poll of Kafka's default length has returned.
	StuckTicks = 7
	// MaxStuck is the number of closed connections that still wait for the disk, from which a gateway closes no more. Each may occupy a
	// thread, and a client whose partition has no other replica keeps coming back.
	MaxStuck = 1024
)

// StuckCounter counts the ticks in which a connection has waited for its oldest requests.
type StuckCounter struct{ progress, ticks uint32 }

// Tick takes a number that changes when those have been answered, and returns the count.
func (s *StuckCounter) Tick(progress uint32, waiting bool) uint32 {
	if !waiting || progress != s.progress {
		*s = StuckCounter{progress: progress}
	}
	if waiting {
		s.ticks++
	}
	return s.ticks
}
