package apijson

import (
	"encoding/json"
	"errors"

	"github.com/whippetmq/whippet/wire"
)

// QueueSettings is the body that creates or changes a queue.
type QueueSettings struct {
	Name    string                 `json:"name"`
	Configs map[string]ConfigValue `json:"configs"`
}

// ConfigValue is the text of a config, which may also be written as a number or a boolean. Null is the empty text.
type ConfigValue string

// UnmarshalJSON implements json.Unmarshaler.
func (v *ConfigValue) UnmarshalJSON(b []byte) error {
	switch b[0] {
	case '"', 'n':
		return json.Unmarshal(b, (*string)(v))
	case '{', '[':
		return errors.New("a config must be a string, a number, a boolean or null")
	}
	*v = ConfigValue(b)
	return nil
}

// QueueReset is the body that resets a queue.
type QueueReset struct {
	To        wire.QueueTarget `json:"to"`
	Value     *uint64          `json:"value,omitempty"`
	Partition *uint32          `json:"partition_id,omitempty"`
}

func takesValue(to wire.QueueTarget) bool { return to == wire.QueueToOffset || to == wire.QueueToTime }

// QueueResetOf returns the JSON form of a position.
func QueueResetOf(p wire.QueuePosition) QueueReset {
	r := QueueReset{To: p.To}
	if takesValue(p.To) {
		r.Value = &p.Value
	}
	if p.Partition.Given {
		r.Partition = &p.Partition.ID
	}
	return r
}

// Wire converts it to the protocol's type.
func (r QueueReset) Wire() (wire.QueuePosition, error) {
	if takesValue(r.To) != (r.Value != nil) {
		return wire.QueuePosition{}, errors.New("is required if `to` is offset or time, and not allowed otherwise")
	}
	partition := wire.OptionalPartition{ID: or(r.Partition, 0), Given: r.Partition != nil}
	return wire.QueuePosition{To: r.To, Value: or(r.Value, 0), Partition: partition}, nil
}

// Queue is the status of a queue on a topic. Its counts are null if a partition is unavailable.
type Queue struct {
	Name       string            `json:"name"`
	StreamID   uint32            `json:"stream_id"`
	TopicID    uint32            `json:"topic_id"`
	Stream     string            `json:"stream"`
	Topic      string            `json:"topic"`
	Owner      *string           `json:"owner"`
	Configs    map[string]string `json:"configs"`
	Counts     *QueueCounts      `json:"counts"`
	Partitions []QueuePartition  `json:"partitions"`
}

// QueuePartition is the progress in a partition. Its offsets and counts are null if it is unavailable.
type QueuePartition struct {
	ID      uint32       `json:"id"`
	Start   *uint64      `json:"start_offset"`
	End     *uint64      `json:"end_offset"`
	Counts  *QueueCounts `json:"counts"`
	Problem *string      `json:"problem"`

	Activity *QueueActivity `json:"activity,omitempty"`
}

// QueueActivity is a [wire.QueueActivity] that is known.
type QueueActivity struct {
	IdleMillis    uint64  `json:"idle_ms"`
	NextDueMillis *uint64 `json:"next_due_ms"`
	Scheduled     uint64  `json:"scheduled"`
	Blocked       uint64  `json:"blocked"`
	BlockedMillis *uint64 `json:"blocked_ms"`
}

func queueActivityOf(a wire.QueueActivity) *QueueActivity {
	if !a.Known {
		return nil
	}
	return &QueueActivity{a.IdleMillis, unless(a.NextDueMillis, 0), a.Scheduled, a.Blocked, unless(a.BlockedMillis, 0)}
}

func (a *QueueActivity) wire() wire.QueueActivity {
	if a == nil {
		return wire.QueueActivity{}
	}
	return wire.QueueActivity{
		Known: true, IdleMillis: a.IdleMillis, NextDueMillis: or(a.NextDueMillis, 0),
		Scheduled: a.Scheduled, Blocked: a.Blocked, BlockedMillis: or(a.BlockedMillis, 0),
	}
}

// QueueCounts is [wire.QueueCounts].
type QueueCounts struct {
	Backlog         uint64 `json:"backlog"`
	Locked          uint64 `json:"locked"`
	Delayed         uint64 `json:"delayed"`
	Dead            uint64 `json:"dead"`
	OldestAgeMillis uint64 `json:"oldest_age_ms"`
	Redelivered     uint64 `json:"redelivered"`
	DeadLettered    uint64 `json:"dead_lettered"`
	Skipped         uint64 `json:"skipped"`
	Trimmed         uint64 `json:"trimmed"`
}

// QueueOf returns the JSON form of a status.
func QueueOf(s *wire.QueueStatus) Queue {
	q := Queue{
		Name: s.Name, StreamID: s.StreamID, TopicID: s.TopicID, Stream: s.Stream, Topic: s.Topic, Owner: unless(s.Owner, ""), Configs: s.Configs,
		Partitions: each(s.Partitions, func(p *wire.QueuePartition) QueuePartition {
			v := QueuePartition{ID: p.ID, Problem: unless(p.Problem, ""), Activity: queueActivityOf(p.Activity)}
			if !p.Unavailable {
				v.Start, v.End, v.Counts = &p.Start, &p.End, new(QueueCounts(p.QueueCounts))
			}
			return v
		}),
	}
	if total, complete := s.Total(); complete {
		q.Counts = new(QueueCounts(total))
	}
	return q
}

// Reply converts it back to the protocol's reply.
func (q Queue) Reply() wire.Reply { return Queues{q}.Reply() }

// Queues is a list of queues.
type Queues []Queue

// QueuesOf returns the JSON form of a list.
func QueuesOf(list []wire.QueueStatus) Queues { return each(list, QueueOf) }

// Reply converts it back to the protocol's reply.
func (list Queues) Reply() wire.Reply {
	return &wire.Queues{Queues: each(list, func(q *Queue) wire.QueueStatus {
		return wire.QueueStatus{
			Name: q.Name, StreamID: q.StreamID, TopicID: q.TopicID, Stream: q.Stream, Topic: q.Topic, Owner: or(q.Owner, ""), Configs: q.Configs,
			Partitions: each(q.Partitions, func(p *QueuePartition) wire.QueuePartition {
				return wire.QueuePartition{
					ID: p.ID, Unavailable: p.Counts == nil, Start: or(p.Start, 0), End: or(p.End, 0),
					QueueCounts: wire.QueueCounts(or(p.Counts, QueueCounts{})), Problem: or(p.Problem, ""), Activity: p.Activity.wire(),
				}
			}),
		}
	})}
}
