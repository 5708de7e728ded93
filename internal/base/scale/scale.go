// Package scale lets the simulation reach limits that take thousands of clients or days otherwise. It lists their reduced values; the
// real ones are with their tables. All replicas must agree on some of them, so the level applies to the whole process.
package scale

import (
	"sync/atomic"
	"time"
)

// Level says which limits are reduced. Each level includes the previous ones.
type Level int32

// The levels.
const (
	Full        Level = iota
	SmallTables       // reduces each Size, which changes no guarantee
	ShortExpiry       // also reduces each Age and AgingSize
)

var level atomic.Int32

// Set changes the level. Only the simulation calls it, while no node runs.
func Set(l Level) { level.Store(int32(l)) }

// Size is the reduced capacity of a table whose evictions clients must not notice.
type Size int

// The reduced sizes.
const (
	EndedTransactions  Size = 2
	AbortsPerIndex     Size = 2
	HiddenRanges       Size = 1
	RememberedMarkers  Size = 1
	CachedGrants       Size = 2
	UnknownProducers   Size = 2
	SendQueues         Size = 1
	KeyDepth           Size = 2
	QueueWindow        Size = 32 // of a queue whose scheduled messages are outside the window
	MirrorGoals        Size = 4
	ForwardedProducers Size = 2
	OpenFiles          Size = 8
	CacheBytes         Size = 8 << 10 // of recent messages, and of converted batches
	IndexBytes         Size = 64
	TimeSpans          Size = 16
	TimeSpanBytes      Size = 1 << 10
	AdmissionWindow    Size = 16 << 10
	RemoteBytes        Size = 512 << 10
)

// AgingSize is the reduced capacity of a table that evicts only entries of some Age.
type AgingSize int

// The reduced sizes of such tables.
const (
	Producers        AgingSize = 4
	TransactionBytes AgingSize = 3 << 10 // four transactional ids of one owner
)

// Age is the reduced time for which something idle is kept.
type Age time.Duration

// The reduced ages.
const (
	RetryWindow      = Age(12 * time.Second)
	IdleProducer     = Age(15 * time.Second)
	IdleClient       = Age(20 * time.Second)
	EvictableID      = Age(10 * time.Second)
	IdleID           = Age(15 * time.Second)
	IdleOffset       = Age(15 * time.Second)
	EmptyGroup       = Age(3 * time.Second)
	IdleFetchSession = Age(2 * time.Second)
	ExpiryInterval   = Age(time.Second) // between two checks of these ages
)

// Or returns the real value unless the level reduces it.
func (s Size) Or(full int) int { return choose(SmallTables, int(s), full) }

// Or returns the real value unless the level reduces it.
func (s AgingSize) Or(full int) int { return choose(ShortExpiry, int(s), full) }

// Or returns the real value unless the level reduces it.
func (a Age) Or(full time.Duration) time.Duration { return choose(ShortExpiry, time.Duration(a), full) }

// OrMicros is Or in microseconds.
func (a Age) OrMicros(full uint64) uint64 {
	return choose(ShortExpiry, uint64(time.Duration(a).Microseconds()), full)
}

func choose[T any](from Level, reduced, full T) T {
	if Level(level.Load()) >= from {
		return reduced
	}
	return full
}
