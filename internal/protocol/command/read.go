package command

import (
	"time"

	"github.com/whippetmq/whippet/wire"
)

// Limits of a [Wait].
const (
	MaxWait    = 600 * time.Second
	MaxTimeout = MaxWait + 30*time.Second
	// ReplyMargin is the least time between the end of a wait and the client's timeout.
	ReplyMargin = time.Second
	// PollPrefixSize is the size of the fields that precede the records in the reply to a deferred poll.
	PollPrefixSize = wire.PollReplyPrefix + ContextSize
	// MinPollBytes is the size of such a reply with one empty message.
	MinPollBytes = PollPrefixSize + wire.BatchHeaderSize + wire.MessageHeaderSize
)

// Wait says how long a read waits for messages and how much it may return.
type Wait struct {
	// MaxWait is the longest time to wait for MinCount messages; 0 = the read does not wait.
	MaxWait time.Duration
	// Timeout is when the client stops waiting for the reply.
	Timeout  time.Duration
	MinCount uint32
	// MaxBytes limits the records of the reply. A first message that is larger is returned alone.
	MaxBytes uint32
}

// TimeoutCoversWait reports whether the client waits long enough for the reply to a deferred poll.
func (w Wait) TimeoutCoversWait() bool {
	return w.Timeout > 0 && (w.MaxWait == 0 || w.Timeout >= w.MaxWait+ReplyMargin)
}

// DeferredPoll is a poll that may wait for messages.
type DeferredPoll struct {
	wire.PollMessages
	Wait
}

// Fetch reads several partitions of one topic, and may wait for messages. The result is at most one [Section] per target.
type Fetch struct {
	Wait

	Consumer      wire.Consumer
	Stream, Topic wire.Identifier
	Count         uint32 // limit for all targets together
	AutoCommit    bool
	Targets       []FetchTarget
}

// FetchTarget is one partition of a [Fetch].
type FetchTarget struct {
	Partition       uint32
	Strategy        wire.PollingStrategy // an offset, or next
	MaxBytes        uint32
	Incarnation     uint64
	OwnerGeneration uint64
}

// Section describes what a [Fetch] read from one partition.
type Section struct {
	Context

	Partition     uint32
	Status        wire.ErrorCode // if not 0, the section has no records
	CurrentOffset uint64
	Count         uint32
	NextOffset    uint64 // where the next fetch begins
	Bytes         uint32 // of the records
}
