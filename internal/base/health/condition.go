// Package health decides whether a node that is alive is also fit to lead. It has no clock and does no I/O.
package health

import "strings"

// Condition is the set of reasons why another node would lead better; 0 = there is none, or none is known. Nodes exchange these values.
type Condition uint8

// The faults. A disk is hung or slow only by comparison: if all disks are slow, none is.
const (
	DiskHung        Condition = 1 << iota // an operation does not return
	DiskSlow                              // operations return far later than on other nodes, or did so recently
	DiskFull                              // the node rejects sends
	NoObjectStore                         // other nodes reach the object store, but this one does not
	NoKafkaListener                       // other nodes serve Kafka's clients, but this one does not
)

// The phases of a restart. Neither is fitter than the other, so a node that is stopping gives nothing to one that clients may not reach.
const (
	Stopping   = NoKafkaListener << (1 + iota) // the node was told to stop, and may be cut off at any moment
	NewAddress                                 // clients may still have the node's former address

	// Restarting has both phases. They are no faults, and raise no alert.
	Restarting = Stopping | NewAddress
)

var conditionNames = [...]string{
	"disk hung", "disk slow", "disk full", "no object store", "no Kafka listener", "shutting down", "clients may have its former address",
}

// Faults yields each fault.
func Faults(yield func(Condition) bool) {
	for fault := DiskHung; fault <= NoKafkaListener; fault <<= 1 {
		if !yield(fault) {
			return
		}
	}
}

// Has reports whether c includes any of the faults.
func (c Condition) Has(faults Condition) bool { return c&faults != 0 }

// Stalled reports whether requests that need the node's disk would wait too long.
func (c Condition) Stalled() bool { return c.Has(DiskHung | DiskSlow) }

// CanWrite reports whether the node's disk takes messages in time.
func (c Condition) CanWrite() bool { return !c.Has(DiskHung | DiskSlow | DiskFull) }

// FitterThan reports whether a node in condition c makes a better leader than one in the other. The relation has no cycles, so leaderships
// come to rest.
func (c Condition) FitterThan(other Condition) bool {
	return c.CanWrite() && (!other.CanWrite() || c != other && c&^other == 0)
}

// String lists the faults and phases.
func (c Condition) String() string {
	if c == 0 {
		return "healthy"
	}
	var names []string
	for i, name := range conditionNames {
		if c.Has(1 << i) {
			names = append(names, name)
		}
	}
	if c>>len(conditionNames) != 0 {
		names = append(names, "unknown fault") // of a newer release
	}
	return strings.Join(names, ", ")
}
