package record

import "encoding/binary"

var le = binary.LittleEndian

// Kind is the type of an entry. The log interprets KindData, KindTerm,
// KindPurge and KindSeal; it stores the others as they are.
type Kind uint16

// The kinds of entries.
const (
	// KindData is a batch of messages.
	KindData Kind = 0
	// KindTerm is the empty entry with which a leader starts its term.
	KindTerm Kind = 1
	// KindConfChange is a change of the group's members.
	KindConfChange Kind = 2
	// KindCommands is a list of consumer offset commands.
	KindCommands Kind = 3
	// KindTrim is the lowest offset to keep.
	KindTrim Kind = 4
	// KindPurge starts a new purge generation: its body begins with the
	// generation as a u64. It is the last record of its generation; the next
	// one has offset 0 in a new directory.
	KindPurge Kind = 5
	// KindForget is a list of deduplication rows to delete.
	KindForget Kind = 6
	// KindLost stands for a corrupt entry that no replica can supply. Its body is the offset of the next message as a u64.
	// Only a recovery writes it to a log, with offset 0.
	KindLost Kind = 7
	// KindSeal ends its segment, whatever its size.
	KindSeal Kind = 8
	// KindForgetProducers expires idempotent producers.
	KindForgetProducers Kind = 9
	// KindKept holds a kept record of a compaction pass.
	KindKept Kind = 11
	// KindEndTransaction ends a transaction that has no batch in the partition.
	KindEndTransaction Kind = 12
	// KindAbortIndex lists aborted transactions, which then leave the applied state.
	KindAbortIndex Kind = 13
	// KindPrepareOffset is a consumer offset that the commit of a transaction stores.
	KindPrepareOffset Kind = 14
	// KindEndMirror ends the copying into a mirrored partition, which then takes client writes.
	KindEndMirror Kind = 15
	// KindMetadata is a command of the metadata group.
	KindMetadata Kind = 16
	// KindCoordinator is a record of a coordinator of Kafka consumer groups.
	KindCoordinator Kind = 17
	// KindCoordinatorFlushed is KindCoordinator, but each replica flushes it before it acknowledges it.
	KindCoordinatorFlushed Kind = 18
	// KindTier changes the list of a partition's segments in the object store.
	KindTier Kind = 19
	// KindShare changes the progress of a queue in a partition.
	KindShare Kind = 20
	// KindGapDue announces a gap before the next batch of a client. Its body is the offset at which the gap ends, as a u64.
	KindGapDue Kind = 21
)

// String is the name of the kind.
func (k Kind) String() string {
	switch k {
	case KindData:
		return "data"
	case KindTerm:
		return "term"
	case KindConfChange:
		return "conf-change"
	case KindCommands:
		return "commands"
	case KindTrim:
		return "trim"
	case KindPurge:
		return "purge"
	case KindForget:
		return "forget"
	case KindLost:
		return "lost"
	case KindSeal:
		return "seal"
	case KindForgetProducers:
		return "forget-producers"
	case KindKept:
		return "kept"
	case KindEndTransaction:
		return "end-transaction"
	case KindAbortIndex:
		return "abort-index"
	case KindPrepareOffset:
		return "prepare-offset"
	case KindEndMirror:
		return "end-mirror"
	case KindTier:
		return "tier"
	case KindMetadata:
		return "metadata"
	case KindCoordinator:
		return "coordinator"
	case KindCoordinatorFlushed:
		return "coordinator-flushed"
	case KindShare:
		return "share"
	case KindGapDue:
		return "gap-due"
	default:
		return "unknown"
	}
}

// Entry is one entry of a group's Raft log.
type Entry struct {
	// Index and Term are its position in that log.
	Index, Term uint64
	// Data is a data batch after [PutOrigin] and [Keys.Encrypt], a control entry from [AppendControl], or empty, which is KindTerm. It is
	// immutable once it is in a log, since readers and other replicas' senders share it.
	Data []byte
	// Mem owns Data if that is to be reused. Appending the entry transfers one reference to the log. Nil leaves Data to the garbage
	// collector.
	Mem Memory
}

// Memory is a reference-counted buffer, which is reused when the last reference is released. The log holds one while the entry is in the
// tail cache, and so does each view or read result that points into it.
//
// A reference is deliberately leaked where the end of a use is unknown: for entries that are handed to Raft, truncated, or cached when the
// log is closed. The garbage collector frees such a buffer.
type Memory interface {
	// Retain adds a reference. The caller must already have one, or hold the lock that protects the log's.
	Retain()
	// Release drops a reference.
	Release()
	// Size returns the number of bytes that a reference keeps allocated.
	Size() int
}

// A control entry is a marker (magic, kind and version) followed by the body.
const (
	controlMarkerSize = 8
	controlVersion    = 1
	// controlMagic is 0xFF 'C' 'T' 'L' as a little-endian number. No batch begins with it, since a partition id is below 2^20.
	controlMagic = uint32(0xFF) | 'C'<<8 | 'T'<<16 | 'L'<<24
)

// AppendControl appends a control entry of the given kind to dst.
func AppendControl(dst []byte, kind Kind, body []byte) []byte {
	dst = le.AppendUint32(dst, controlMagic)
	dst = le.AppendUint16(dst, uint16(kind))
	dst = le.AppendUint16(dst, controlVersion)
	return append(dst, body...)
}

// ParseControl returns the kind and the body of a control entry; the body shares memory with data. Empty data is KindTerm. It accepts any
// input, and reports false if that is not a control entry.
func ParseControl(data []byte) (Kind, []byte, bool) {
	if len(data) == 0 {
		return KindTerm, nil, true
	}
	if len(data) < controlMarkerSize || le.Uint32(data) != controlMagic {
		return 0, nil, false
	}
	return Kind(le.Uint16(data[4:])), data[controlMarkerSize:], true
}

// KindOf returns the kind of an entry's data.
func KindOf(data []byte) Kind {
	if kind, _, ok := ParseControl(data); ok {
		return kind
	}
	return KindData
}
