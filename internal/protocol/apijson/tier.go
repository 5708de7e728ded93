package apijson

import "github.com/whippetmq/whippet/wire"

// ObjectStore is the status of the object store.
type ObjectStore struct {
	Location       string `json:"location"`
	Error          string `json:"error,omitempty"`
	ForeignClaims  uint64 `json:"foreign_claims"`
	MissingObjects uint64 `json:"missing_objects"`
	LastCollection uint64 `json:"last_collection,omitempty"`
}

// CountedStore is the status with the unreferenced objects, if they were requested.
type CountedStore struct {
	ObjectStore
	Unreferenced *UnreferencedObjects `json:"unreferenced,omitempty"`
}

// UnreferencedObjects counts the objects that no partition lists.
type UnreferencedObjects struct {
	Objects    uint64 `json:"objects"`
	Bytes      uint64 `json:"bytes"`
	Partitions uint64 `json:"partitions"`
}

// Reply converts the status back.
func (s CountedStore) Reply() wire.Reply {
	return &wire.ObjectStore{
		ObjectStoreStatus: wire.ObjectStoreStatus(s.ObjectStore), Unreferenced: (*wire.UnreferencedObjects)(s.Unreferenced),
	}
}

// StoreClaim is the result of claiming the object store.
type StoreClaim struct {
	Removed uint64 `json:"removed_claims"`
}

// Reply converts the result back.
func (c StoreClaim) Reply() wire.Reply { return &wire.ClaimedObjectStore{Removed: c.Removed} }

// TierUsage is part of a tiered topic or partition.
type TierUsage struct {
	LocalBytes   uint64 `json:"local_bytes"`
	RemoteBytes  uint64 `json:"remote_bytes"`
	Objects      uint64 `json:"objects"`
	PendingBytes uint64 `json:"pending_bytes"`
	PendingAge   uint64 `json:"pending_age"`
}

// TieredTopic describes where a topic's data is stored.
type TieredTopic struct {
	StreamID        uint32 `json:"stream_id"`
	TopicID         uint32 `json:"topic_id"`
	Stream          string `json:"stream"`
	Topic           string `json:"topic"`
	KafkaName       string `json:"kafka_name"`
	Enabled         bool   `json:"enabled"`
	Paused          bool   `json:"paused,omitempty"`
	PartitionsCount uint32 `json:"partitions_count"`
	Unavailable     uint32 `json:"unavailable_partitions"`
	TierUsage
	Error      string            `json:"error,omitempty"`
	Partitions []tieredPartition `json:"partitions,omitempty"`
}

// TieredTopicOf converts a topic.
func TieredTopicOf(t *wire.TieredTopic) TieredTopic {
	return TieredTopic{
		t.StreamID, t.TopicID, t.Stream, t.Topic, t.KafkaName, t.Enabled, t.Paused, t.PartitionsCount, t.Unavailable,
		TierUsage(t.TierUsage), t.Error, each(t.Partitions, tieredPartitionOf),
	}
}

func (t TieredTopic) toWire() wire.TieredTopic {
	return wire.TieredTopic{
		StreamID: t.StreamID, TopicID: t.TopicID, Stream: t.Stream, Topic: t.Topic, KafkaName: t.KafkaName, Enabled: t.Enabled, Paused: t.Paused,
		PartitionsCount: t.PartitionsCount, Unavailable: t.Unavailable, TierUsage: wire.TierUsage(t.TierUsage), Error: t.Error,
		Partitions: each(t.Partitions, (*tieredPartition).toWire),
	}
}

// Reply converts the topic back.
func (t TieredTopic) Reply() wire.Reply { return new(t.toWire()) }

// TieredTopics is a list of topics without their partitions.
type TieredTopics []TieredTopic

// TieredTopicsOf converts a list.
func TieredTopicsOf(list *wire.TieredTopics) TieredTopics { return each(list.Topics, TieredTopicOf) }

// Reply converts the list back.
func (list TieredTopics) Reply() wire.Reply {
	return &wire.TieredTopics{Topics: each(list, (*TieredTopic).toWire)}
}

// tieredPartition has only its id while no primary is reachable.
type tieredPartition struct {
	ID uint32 `json:"id"`
	*PartitionTiers
}

// PartitionTiers is what the primary of a tiered partition reports.
type PartitionTiers struct {
	Start       uint64 `json:"start_offset"`
	LocalStart  uint64 `json:"local_start_offset"`
	UploadedEnd uint64 `json:"uploaded_end_offset"`
	End         uint64 `json:"end_offset"`
	TierUsage
	Error string `json:"error,omitempty"`
}

func tieredPartitionOf(p *wire.TieredPartition) tieredPartition {
	if !p.Known {
		return tieredPartition{ID: p.ID}
	}
	return tieredPartition{p.ID, &PartitionTiers{p.Start, p.LocalStart, p.UploadedEnd, p.End, TierUsage(p.TierUsage), p.Error}}
}

func (p *tieredPartition) toWire() wire.TieredPartition {
	if p.PartitionTiers == nil {
		return wire.TieredPartition{ID: p.ID}
	}
	return wire.TieredPartition{
		ID: p.ID, Known: true, Start: p.Start, LocalStart: p.LocalStart, UploadedEnd: p.UploadedEnd, End: p.End,
		TierUsage: wire.TierUsage(p.TierUsage), Error: p.Error,
	}
}

// TierRange selects the objects to verify.
type TierRange struct {
	Partition uint32 `json:"partition_id"`
	From      uint64 `json:"from"`
	Deep      bool   `json:"deep"`
}

// TierVerification is the result of verifying objects.
type TierVerification struct {
	Objects  uint64          `json:"objects"`
	Bytes    uint64          `json:"bytes"`
	Problems []objectProblem `json:"problems"`
	Next     *uint64         `json:"next,omitempty"` // nil = no objects remain
}

type objectProblem struct {
	Object string `json:"object"`
	Start  uint64 `json:"start_offset"`
	End    uint64 `json:"end_offset"`
	Cause  string `json:"cause"`
	Local  bool   `json:"local,omitempty"`
}

// TierVerificationOf converts a result.
func TierVerificationOf(v *wire.TierVerification) TierVerification {
	out := TierVerification{Objects: v.Objects, Bytes: v.Bytes}
	out.Problems = each(v.Problems, func(p *wire.ObjectProblem) objectProblem { return objectProblem(*p) })
	if v.More {
		out.Next = new(v.Next)
	}
	return out
}

// Reply converts the result back.
func (v TierVerification) Reply() wire.Reply {
	out := wire.TierVerification{Objects: v.Objects, Bytes: v.Bytes}
	out.Problems = each(v.Problems, func(p *objectProblem) wire.ObjectProblem { return wire.ObjectProblem(*p) })
	if v.Next != nil {
		out.More, out.Next = true, *v.Next
	}
	return &wire.VerifiedTier{TierVerification: out}
}

// ClaimOptions is the optional body of a request to claim the object store.
type ClaimOptions struct {
	AllowEmpty bool `json:"allow_empty"`
}
