package wire

import "math"

// TopicSelector says which topics GetKafkaTopics requests.
type TopicSelector uint8

// Topic selectors.
const (
	// SelectAllTopics requests every topic that the user may read or write, without partitions.
	SelectAllTopics TopicSelector = iota
	// SelectByKafkaName requests the topic with a Kafka name.
	SelectByKafkaName
	// SelectByStream requests a topic by its stream and its ID or name there.
	SelectByStream
)

// GetKafkaTopics requests topics as Kafka's clients see them (9033). Reply: KafkaTopics.
//
//	selector u8, configs u8, partitions u8; then nothing (0), Kafka name str32 (1), or stream id and topic id (2)
type GetKafkaTopics struct {
	Select TopicSelector
	// Configs and Partitions request those lists of a single topic. Of all topics, Configs requests the retention settings (since 0.5.0).
	Configs, Partitions bool
	Name                string
	Stream, Topic       Identifier
}

// Code is CodeGetKafkaTopics.
func (*GetKafkaTopics) Code() Code { return CodeGetKafkaTopics }

// Append encodes the body.
func (g *GetKafkaTopics) Append(dst []byte) []byte {
	dst = appendBools(append(dst, uint8(g.Select)), g.Configs, g.Partitions)
	switch g.Select {
	case SelectByKafkaName:
		return appendStr32(dst, g.Name)
	case SelectByStream:
		return g.Topic.Append(g.Stream.Append(dst))
	}
	return dst
}

// Decode reads the body.
func (g *GetKafkaTopics) Decode(src []byte) error {
	r := reader{b: src}
	*g = GetKafkaTopics{Select: TopicSelector(r.u8()), Configs: r.bool(), Partitions: r.bool()}
	switch g.Select {
	case SelectAllTopics:
	case SelectByKafkaName:
		g.Name = r.str32("topic name")
	case SelectByStream:
		g.Stream, g.Topic = r.ident("stream id"), r.ident("topic id")
	default:
		r.unknown("topic selector", 0, uint8(g.Select))
	}
	return r.err()
}

// KafkaTopics is the reply to GetKafkaTopics: records of KafkaTopic, sorted by name.
type KafkaTopics struct{ Topics []KafkaTopic }

// Append encodes the payload.
func (k *KafkaTopics) Append(dst []byte) []byte {
	return appendRecords(dst, k.Topics, appendKafkaTopic)
}

// Decode reads the payload.
func (k *KafkaTopics) Decode(src []byte) error {
	r := reader{b: src}
	k.Topics = readRecords(&r, "topics", readKafkaTopic)
	return r.err()
}

// KafkaTopic is a topic as Kafka's clients see it.
//
//	name str32, stream id u32, stream str32, topic id u32, topic str32, partition count u32, replication factor u32, Kafka's id str32,
//	configs: records, partitions: records, mirror str32, mirror state str32
type KafkaTopic struct {
	Name string
	// Stream and Topic are the names by which Iggy's clients know it.
	StreamID, TopicID uint32
	Stream, Topic     string

	PartitionsCount, ReplicationFactor uint32
	// ID is Kafka's topic ID as its tools print it. It is empty in a list of all topics.
	ID         string
	Configs    []KafkaConfig
	Partitions []KafkaPartition
	// Mirror names the mirror that created the topic, until that is deleted. Both fields are empty for other topics.
	Mirror      string
	MirrorState MirrorState
	// Deletion answers a [Preview]. It is nil if the server is older than 0.5.0, which means that the amount is unknown.
	Deletion *Deletion
}

// KafkaConfig is a topic config by Kafka's name.
//
//	name str32, value str32, default str32, explicit u8, effective u8, type str32, description str32
type KafkaConfig struct {
	Name, Value, Default string
	// Explicit is true if it is set on the topic. Effective is false if it is stored but has no effect.
	Explicit, Effective bool
	Type, Description   string
}

// KafkaPartition describes a partition. Nodes are Kafka's broker IDs.
//
//	id u32, leader u32, replicas, in-sync replicas and offline replicas (each count u32, node u32...),
//	known u8, start u64, end u64, bytes u64, and file bytes u64 unless that is 0
type KafkaPartition struct {
	ID     uint32
	Leader uint32 // NoNode = none
	// Replicas begins with the preferred leader. As in Kafka's Metadata response, a replica is in sync while its node is reachable.
	Replicas, InSync, Offline []uint32
	// Known reports whether Start, End and Bytes are set. They need a leader, and permission to poll the topic.
	Known bool
	// Start is the offset of the oldest record, and End that of the next one to be appended.
	Start, End, Bytes uint64
	// FileBytes is the size of one replica's segment files. Unlike Bytes, it includes control records such as a queue's acknowledgements,
	// and excludes offloaded segments. 0 = unknown, as from a node before 0.5.0.
	FileBytes uint64
}

func appendKafkaTopic(dst []byte, t *KafkaTopic) []byte {
	dst = appendStr32(le.AppendUint32(appendStr32(dst, t.Name), t.StreamID), t.Stream)
	dst = appendStr32(le.AppendUint32(dst, t.TopicID), t.Topic)
	dst = appendStr32(le.AppendUint32(le.AppendUint32(dst, t.PartitionsCount), t.ReplicationFactor), t.ID)
	dst = appendRecords(dst, t.Configs, func(dst []byte, c *KafkaConfig) []byte {
		dst = appendBools(appendStr32(appendStr32(appendStr32(dst, c.Name), c.Value), c.Default), c.Explicit, c.Effective)
		return appendStr32(appendStr32(dst, c.Type), c.Description)
	})
	dst = appendRecords(dst, t.Partitions, func(dst []byte, p *KafkaPartition) []byte {
		dst = le.AppendUint32(le.AppendUint32(dst, p.ID), p.Leader)
		dst = appendBool(appendU32s(appendU32s(appendU32s(dst, p.Replicas), p.InSync), p.Offline), p.Known)
		dst = le.AppendUint64(le.AppendUint64(le.AppendUint64(dst, p.Start), p.End), p.Bytes)
		if p.FileBytes > 0 {
			dst = le.AppendUint64(dst, p.FileBytes)
		}
		return dst
	})
	return appendTexts(dst, t.Mirror, string(t.MirrorState))
}

func readKafkaTopic(r *reader) KafkaTopic {
	return KafkaTopic{
		Name: r.str32("Kafka name"), StreamID: r.u32(), Stream: r.str32("stream name"), TopicID: r.u32(), Topic: r.str32("topic name"),
		PartitionsCount: r.u32(), ReplicationFactor: r.u32(), ID: r.str32("topic id"),
		Configs: readRecords(r, "configs", func(r *reader) KafkaConfig {
			return KafkaConfig{
				Name: r.str32("config name"), Value: r.str32("config value"), Default: r.str32("config default"),
				Explicit: r.bool(), Effective: r.bool(), Type: r.str32("config type"), Description: r.str32("config description"),
			}
		}),
		Partitions: readRecords(r, "partitions", func(r *reader) KafkaPartition {
			p := KafkaPartition{
				ID: r.u32(), Leader: r.u32(), Replicas: r.u32s("replicas"), InSync: r.u32s("in-sync replicas"), Offline: r.u32s("offline replicas"),
				Known: r.bool(), Start: r.u64(), End: r.u64(), Bytes: r.u64(),
			}
			if r.left() > 0 {
				p.FileBytes = r.u64()
			}
			return p
		}),
		Mirror: r.str32("mirror name"), MirrorState: MirrorState(r.str32("mirror state")),
	}
}

// ConfigOp is an operation on a topic config, numbered as in Kafka's protocol.
type ConfigOp uint8

// Operations on configs. ConfigDelete restores the default, and the last two edit a list.
const (
	ConfigSet ConfigOp = iota
	ConfigDelete
	ConfigAppend
	ConfigSubtract
)

// ConfigChange is an operation on a topic config. Values are Kafka's: numbers have no units.
type ConfigChange struct {
	Op          ConfigOp
	Name, Value string
}

// ConfigureKafkaTopic creates a topic by its Kafka name, or changes its configs, all or none (9034). Reply: KafkaTopicChange.
//
//	name str32, create u8, dry run u8, partition count u32, replication factor u32,
//	records of (operation u8, name str32, value str32), length u32, options, optionally a preview
type ConfigureKafkaTopic struct {
	Name           string
	Create, DryRun bool
	// PartitionsCount and ReplicationFactor of a new topic; 0 = the server's default.
	PartitionsCount, ReplicationFactor uint32
	Configs                            []ConfigChange
	// Options of a new topic, as in CreateTopic.
	Options Options
	// Preview is optional, and needs DryRun without Create.
	Preview *Preview
}

// Code is CodeConfigureKafkaTopic.
func (*ConfigureKafkaTopic) Code() Code { return CodeConfigureKafkaTopic }

// Append encodes the body.
func (c *ConfigureKafkaTopic) Append(dst []byte) []byte {
	dst = appendBools(appendStr32(dst, c.Name), c.Create, c.DryRun)
	dst = le.AppendUint32(le.AppendUint32(dst, c.PartitionsCount), c.ReplicationFactor)
	dst = appendRecords(dst, c.Configs, func(dst []byte, c *ConfigChange) []byte {
		return appendStr32(appendStr32(append(dst, uint8(c.Op)), c.Name), c.Value)
	})
	return appendPreview(appendSized(dst, c.Options.Append), c.Preview)
}

// Decode reads the body.
func (c *ConfigureKafkaTopic) Decode(src []byte) error {
	r := reader{b: src}
	*c = ConfigureKafkaTopic{
		Name: r.str32("topic name"), Create: r.bool(), DryRun: r.bool(), PartitionsCount: r.u32(), ReplicationFactor: r.u32(),
		Configs: readRecords(&r, "configs", func(r *reader) ConfigChange {
			return ConfigChange{Op: ConfigOp(r.u8()), Name: r.str32("config name"), Value: r.str32("config value")}
		}),
		Options: r.options32(), Preview: readPreview(&r),
	}
	return r.err()
}

// Refusal is an error with a reason for users. Its Code is 0 in a reply that reports success.
//
//	code u32, reason str32
type Refusal struct {
	Code   ErrorCode
	Reason string
}

// Error returns the reason.
func (r *Refusal) Error() string { return r.Reason }

// Unwrap returns the code.
func (r *Refusal) Unwrap() error { return r.Code }

// Err returns r, or nil if nothing was refused.
func (r *Refusal) Err() error {
	if r.Code == 0 {
		return nil
	}
	return r
}

func (r *Refusal) append(dst []byte) []byte {
	return appendStr32(le.AppendUint32(dst, uint32(r.Code)), r.Reason)
}

func (r *reader) refusal() Refusal {
	return Refusal{Code: ErrorCode(r.u32()), Reason: r.str32("reason")}
}

// KafkaTopicChange is the reply to ConfigureKafkaTopic.
//
//	refusal, topic, and after a preview the deletion
type KafkaTopicChange struct {
	Refusal Refusal
	// Topic has the configs after the change, and no partitions. After a dry run it has only its name and, if it is new, its counts.
	Topic KafkaTopic
}

// Append encodes the payload.
func (c *KafkaTopicChange) Append(dst []byte) []byte {
	return appendDeletion(appendKafkaTopic(c.Refusal.append(dst), &c.Topic), c.Topic.Deletion)
}

// Decode reads the payload.
func (c *KafkaTopicChange) Decode(src []byte) error {
	r := reader{b: src}
	*c = KafkaTopicChange{Refusal: r.refusal(), Topic: readKafkaTopic(&r)}
	c.Topic.Deletion = readDeletion(&r)
	return r.err()
}

// EndOffset stands for the end of a partition in DeleteRecords.
const EndOffset uint64 = math.MaxUint64

// DeleteRecords deletes the records of a partition below an offset, even if consumers have not read them (9035). Reply: DeletedRecords.
//
//	Kafka name str32, partition u32, before u64 (2^64-1 = the end)
type DeleteRecords struct {
	Name      string
	Partition uint32
	Before    uint64
}

// Code is CodeDeleteRecords.
func (*DeleteRecords) Code() Code { return CodeDeleteRecords }

// Append encodes the body.
func (d *DeleteRecords) Append(dst []byte) []byte {
	return le.AppendUint64(le.AppendUint32(appendStr32(dst, d.Name), d.Partition), d.Before)
}

// Decode reads the body.
func (d *DeleteRecords) Decode(src []byte) error {
	r := reader{b: src}
	*d = DeleteRecords{Name: r.str32("topic name"), Partition: r.u32(), Before: r.u64()}
	return r.err()
}

// DeletedRecords is the reply to DeleteRecords.
//
//	refusal, start offset u64
type DeletedRecords struct {
	Refusal Refusal
	Start   uint64
}

// Append encodes the payload.
func (d *DeletedRecords) Append(dst []byte) []byte {
	return le.AppendUint64(d.Refusal.append(dst), d.Start)
}

// Decode reads the payload.
func (d *DeletedRecords) Decode(src []byte) error {
	r := reader{b: src}
	*d = DeletedRecords{Refusal: r.refusal(), Start: r.u64()}
	return r.err()
}
