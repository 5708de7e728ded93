// Package txn has the types that the coordinator of a transaction and its participants exchange. It has no state and no I/O.
//
// Every transaction has a [Number]. A participant takes data only with a [Grant] of that number, which the coordinator gives once the
// participant is in its log. Every logged transaction is decided, by its timeout at the latest, and every participant then gets a
// [Marker]. No data is admitted after the marker, and a late marker has an old number and does nothing. So no transaction can hang.
package txn

import "time"

// Producer is one instance of a transactional producer. A higher epoch fences the lower ones.
type Producer struct {
	ID    int64
	Epoch int16
}

// NoProducer stands for a producer that has no id yet.
var NoProducer = Producer{-1, -1}

// Number identifies a transaction. The numbers of one coordinator ascend, and so do those of one producer. 0 = none.
type Number uint64

// coordinatorBits is the number of low bits of a Number that name its coordinator.
const coordinatorBits = 4

// NextNumber returns the number that a coordinator uses after last. It follows the clock, so that the numbers of a lost log tail are not
// used again.
func NextNumber(last Number, coordinator int, now time.Duration) Number {
	return max(last>>coordinatorBits+1, Number(max(0, now.Microseconds())))<<coordinatorBits | Number(coordinator)
}

// SkipNumbers returns a number beyond all that a lost log tail can have used after last. The distance varies with the clock, so
// that two starts from the same log, such as a restored volume, are unlikely to meet.
func SkipNumbers(last Number, now time.Duration) Number {
	const skip = 1 << 24
	return last + (skip+Number(now.Microseconds())%skip)<<coordinatorBits
}

// Coordinator returns the index of the coordinator that decides the transaction.
func (n Number) Coordinator() int { return int(n & (1<<coordinatorBits - 1)) }

// Time returns when the transaction began, since 1970. It is an upper bound only, because the clock may once have been ahead.
func (n Number) Time() time.Duration { return time.Duration(n>>coordinatorBits) * time.Microsecond }

// Participant is a partition that a transaction writes to, or the coordinator of a group whose offsets it commits.
type Participant struct {
	Stream, Topic, Partition uint32
	// Created is the metadata index at which the partition was created, so a recreated partition is another participant. It is 0 for a
	// coordinator, whose index is then in Partition.
	Created uint64
}

// GroupCoordinator returns the participant for the coordinator with an index.
func GroupCoordinator(index int) Participant { return Participant{Partition: uint32(index)} }

// IsCoordinator reports whether p is the coordinator of a group.
func (p Participant) IsCoordinator() bool { return p.Created == 0 }

// GrantRequest asks a coordinator for the number of a producer's open transaction.
type GrantRequest struct {
	ID           string // the transactional id
	Producer     Producer
	Participants []Participant
	// Add begins a transaction if none is open, and adds the participants. Otherwise they must all have been added before.
	Add bool
}

// Grant permits a producer to write to one participant. The zero value permits nothing.
type Grant struct {
	Producer Producer
	Number   Number
	// Seen is an index that the participant had applied before it asked for the grant. A marker of the transaction has a higher one, which
	// reveals a stale grant even after the participant has forgotten the producer.
	Seen uint64
}

// Marker ends a transaction in one participant.
type Marker struct {
	Producer Producer
	Number   Number
	Commit   bool
}

// Open is a transaction of which a participant has data but no marker.
type Open struct {
	Producer    Producer
	Number      Number
	FirstOffset uint64 // in a partition
	// Superseded says that the producer has since presented a higher number, so the marker has been lost.
	Superseded bool
}

// Outcome is what a coordinator knows about a number.
type Outcome uint8

// The outcomes of a transaction.
const (
	Undecided Outcome = iota
	Committed
	Aborted
	// Forgotten means that the number is not the last one of any transactional id. Its markers have all been applied, unless log entries
	// were lost.
	Forgotten
)

// Abort is an aborted transaction in a partition. The producer's batches from FirstOffset up to MarkerOffset belong to it.
type Abort struct {
	ProducerID                int64
	FirstOffset, MarkerOffset uint64
}
