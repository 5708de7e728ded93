package presence

import (
	"encoding/binary"
	"errors"
	"time"

	"github.com/whippetmq/whippet/internal/base/group"
)

var le = binary.LittleEndian

// Kinds of frames between the shards of two nodes. 16 to 31 belong to others.
const (
	KindHeartbeats = 1 // of all groups that a shard leads, and a ping
	KindAnswer     = 2 // what came of them
	KindGoodbye    = 3 // the sender leaves; empty body
)

// A frame of heartbeats goes from one shard to one shard of another node, on every tick, also when it names no group. It is one frame, so
// an answer covers all of it.
//
//	0  2  sending shard
//	2  8  when it was sent, on the sender's monotonic clock in ns; answered as it is
//	10 .. 21 bytes a group: group u64, term u32, commit u64, flags u8
//
// A heartbeat from or to a replica that is not a founder is followed by 21 more bytes: the epoch of the sender's raft ID u64, zero u32,
// that of the receiver's u64, flagEpochs. So no promise is credited to another replica of the group on the same node.
const (
	heartbeatsHeader = 10
	heartbeatSize    = 21

	flagSleep    = 1 << 0 // the group has nothing to do: sleep
	flagResigned = 1 << 1 // no heartbeat: the sender does not lead in that term any more
	flagEpochs   = 1 << 2 // no heartbeat: the epochs of the previous one

	// MaxTerm is the highest term that fits into a frame. Heartbeats of later terms are sent separately, and their groups never sleep.
	MaxTerm = 1<<32 - 1
	// maxResigned is how many such notices a frame has at most: a disk that fails can end thousands of leaderships at once.
	maxResigned = 2048
)

// heartbeat is that of a leader to one replica, or its end.
type heartbeat struct {
	group  group.ID
	term   uint64
	commit uint64
	flags  byte
	epochs Epochs
}

// Epochs tell the sender and the receiver of a heartbeat from earlier replicas of the group on their nodes.
type Epochs struct{ From, To uint64 }

// The answer names only the groups that the plain answer is not true for.
//
//	0  2  answering shard
//	2  8  the ping's own time
//	10 1  1 = the frame named groups: the answer is looked at before the next tick
//	11 .. 9 bytes a group: group u64, what is different u8
const (
	answerHeader  = 11
	answerUrgent  = 10
	exceptionSize = 9

	notFollowing = 1 // this replica does not follow the sender in that term
	notAsleep    = 2 // it follows, but does not sleep
)

// exception is one group that the plain answer is not true for.
type exception struct {
	group group.ID
	what  byte
}

// Frame is what a shard of another node says.
type Frame struct {
	from   uint64
	shard  int
	sent   time.Duration
	urgent bool

	answer     bool
	heartbeats []heartbeat
	exceptions []exception
}

var errFrame = errors.New("presence: malformed frame")

// Decode reads the body of a frame from a node, of heartbeats or an answer.
func (f *Frame) Decode(from uint64, kind uint8, body []byte) error {
	header, size := heartbeatsHeader, heartbeatSize
	if kind == KindAnswer {
		header, size = answerHeader, exceptionSize
	}
	if len(body) < header || (len(body)-header)%size != 0 {
		return errFrame
	}
	*f = Frame{from: from, shard: int(le.Uint16(body)), sent: time.Duration(le.Uint64(body[2:])), answer: kind == KindAnswer}
	rest := body[header:]
	f.urgent = len(rest) > 0 || f.answer && body[answerUrgent] != 0
	if len(rest) == 0 {
		return nil
	}
	if f.answer {
		f.exceptions = make([]exception, 0, len(rest)/size)
		for ; len(rest) > 0; rest = rest[size:] {
			f.exceptions = append(f.exceptions, exception{group.ID(le.Uint64(rest)), rest[8]})
		}
		return nil
	}
	f.heartbeats = make([]heartbeat, 0, len(rest)/size)
	for ; len(rest) > 0; rest = rest[size:] {
		switch n := len(f.heartbeats); {
		case rest[20]&flagEpochs == 0:
			f.heartbeats = append(f.heartbeats,
				heartbeat{group: group.ID(le.Uint64(rest)), term: uint64(le.Uint32(rest[8:])), commit: le.Uint64(rest[12:]), flags: rest[20]})
		case n == 0:
			return errFrame
		default:
			f.heartbeats[n-1].epochs = Epochs{From: le.Uint64(rest), To: le.Uint64(rest[12:])}
		}
	}
	return nil
}

// Groups is the number of groups that the frame names.
func (f *Frame) Groups() int { return len(f.heartbeats) + len(f.exceptions) }

// Urgent reports whether the frame must be processed now. A frame that can wait for the next tick does not wake the shard.
func (f *Frame) Urgent() bool { return f.urgent }

func appendHeartbeatsHeader(dst []byte, shard int, sent time.Duration) []byte {
	dst = le.AppendUint16(dst, uint16(shard))
	return le.AppendUint64(dst, uint64(sent))
}

func appendHeartbeat(dst []byte, h heartbeat) []byte {
	dst = le.AppendUint64(dst, uint64(h.group))
	dst = le.AppendUint32(dst, uint32(h.term))
	dst = le.AppendUint64(dst, h.commit)
	dst = append(dst, h.flags)
	if h.epochs == (Epochs{}) {
		return dst
	}
	dst = le.AppendUint32(le.AppendUint64(dst, h.epochs.From), 0)
	return append(le.AppendUint64(dst, h.epochs.To), flagEpochs)
}

// dropRepeated removes the last heartbeat of a frame if it is of the given group.
func dropRepeated(frame []byte, id group.ID) []byte {
	at := len(frame) - heartbeatSize
	if at >= heartbeatsHeader && frame[len(frame)-1]&flagEpochs != 0 {
		at -= heartbeatSize
	}
	if at >= heartbeatsHeader && le.Uint64(frame[at:]) == uint64(id) {
		return frame[:at]
	}
	return frame
}

func appendAnswerHeader(dst []byte, shard int, sent time.Duration, urgent bool) []byte {
	dst = appendHeartbeatsHeader(dst, shard, sent)
	if urgent {
		return append(dst, 1)
	}
	return append(dst, 0)
}

func appendException(dst []byte, e exception) []byte {
	return append(le.AppendUint64(dst, uint64(e.group)), e.what)
}
