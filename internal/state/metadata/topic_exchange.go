package metadata

import (
	"bytes"
	"time"

	"github.com/whippetmq/whippet/wire"
)

// The recovery of a deleted topic builds a replacement beside the recreated one, pauses that, copies its last records, and then has the
// two exchange their names. The exchange is one entry, so the name always has a topic: no producer fails, or creates a third one.
// A pause is a lease, so that a killed recovery does not stop the producers for good.

// Derived options of a recovery.
const (
	// OptPaused identifies one pause of a topic. Its producers get a transient error, and its queues start no delivery.
	OptPaused = "paused"
	// OptPausedUntil is the end of that pause, in µs since 1970. The server sets it. In a [RestoreTopic] it asks for a renewal.
	OptPausedUntil = "paused_until"
	// OptReplaces is the [OptPaused] of the topic whose names a [RestoreTopic] takes. The replacement keeps it.
	OptReplaces = "replaces"
)

const (
	// PauseLease is how long a pause lasts without a renewal. It is below the time for which the Go client retries a send.
	PauseLease = 20 * time.Second
	// pauseMargin is the part of the lease that covers differences between the nodes' clocks.
	pauseMargin = 5 * time.Second
)

const (
	// StagingSuffix ends the name of the replacement while it is incomplete, and afterwards that of the recreated topic until it is deleted.
	StagingSuffix = "-recovering"
	// StagingMarkPrefix begins the [OptImportPending] of the replacement.
	StagingMarkPrefix = RestoreMarkPrefix + "for "
)

// IsStaging reports whether a topic with these derived options is the incomplete result of a recovery.
func IsStaging(derived wire.Options) bool {
	mark, _ := derived.Get(OptImportPending)
	return bytes.HasPrefix(mark.Data, []byte(StagingMarkPrefix))
}

// PausedUntil returns the end of the topic's pause in µs since 1970, or 0.
func (t *Topic) PausedUntil() uint64 {
	value, paused := t.Derived.Get(OptPausedUntil)
	if !paused {
		return 0
	}
	until, _ := value.AsUint64()
	return until
}

// PauseID returns the topic's [OptPaused], which outlasts the pause, or "".
func (t *Topic) PauseID() string {
	id, _ := t.Derived.Get(OptPaused)
	return string(id.Data)
}

// WithoutPause returns the topic without the options of a pause.
func (t *Topic) WithoutPause() *Topic {
	next := *t
	next.Derived = t.Derived.Clone().Delete(OptPaused).Delete(OptPausedUntil)
	return &next
}

func (t *Topic) withPauseUntil(until uint64) *Topic {
	return t.WithOptions(nil, wire.Options{{Key: OptPausedUntil, Value: wire.Uint64Value(until)}})
}

// DeliveriesHeldUntil returns the time until which the queues of a topic wait, because their progress is being restored or copied.
func (t *Topic) DeliveriesHeldUntil() uint64 {
	if t.RestorePending() {
		return wire.Never
	}
	return t.PausedUntil()
}

// Replaces reports whether t is the replacement for the last pause of another topic.
func (t *Topic) Replaces(other *Topic) bool {
	replaced, _ := t.Derived.Get(OptReplaces)
	return other.PauseID() != "" && other.PauseID() == string(replaced.Data)
}

// NameReassigned reports whether another topic has the name that t had in an earlier catalog.
func (c *Catalog) NameReassigned(t *Topic) bool {
	_, now := c.Topic(wire.ID(t.Stream), wire.Name(t.Name))
	return now != nil && now.Created != t.Created
}

// staysPaused reports whether no node can have seen the end of a topic's pause yet.
func (c *change) staysPaused(t *Topic) bool {
	return t.PausedUntil() > c.time+uint64(pauseMargin.Microseconds())
}

// pause starts or renews the pause of an existing topic. It changes no other option.
func (o *RestoreTopic) pause(c *change, s *Stream, t *Topic) wire.ErrorCode {
	renews := o.Topic.PausedUntil() != 0
	if renews && (t.PauseID() != o.Topic.PauseID() || !c.staysPaused(t)) {
		return wire.ErrInvalidOptionValue
	}
	next := t.WithOptions(nil, wire.Options{{Key: OptPaused, Value: wire.StringValue(o.Topic.PauseID())}})
	c.putStream(s.with(next.withPauseUntil(c.time + uint64(PauseLease.Microseconds()))))
	return 0
}

// exchanges reports whether the entry gives its topic t the names of another. The pause must be the one during which t was completed,
// and must not have ended: otherwise t may lack records.
func (o *RestoreTopic) exchanges(c *change, t, other *Topic) bool {
	if t == nil || other == nil || t == other || !c.catalog.Supports(v15ExchangedTopics) {
		return false
	}
	return t.RestorePending() && t.CreatedAt == o.Topic.CreatedAt && o.Topic.Replaces(other) && c.staysPaused(other)
}

// exchange gives t the entry's options and the names of the paused topic, which gets those of t and stays paused for good.
// Dead-letter settings do not follow these renames, so they refer to t afterwards.
func (o *RestoreTopic) exchange(c *change, s *Stream, t, paused *Topic) wire.ErrorCode {
	if len(t.Partitions) < len(paused.Partitions) || t.Tiered() && !o.Topic.Tiered() {
		return wire.ErrInvalidOptionValue
	}
	retired := paused.withPauseUntil(wire.Never)
	retired.Name = t.Name
	retired.Explicit = paused.Explicit.Clone().Delete(OptKafkaName)
	next := o.withOptions(t)
	next.Name = paused.Name
	c.releaseKafkaName(t)
	c.assignKafkaName(retired, t.Kafka.Name)
	c.assignKafkaName(&next, paused.Kafka.Name)
	c.putStream(s.without(t).with(retired).with(&next))
	return 0
}
