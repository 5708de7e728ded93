package command

import "github.com/whippetmq/whippet/wire"

// Context identifies the state of a partition that a request was made for, or that a reply was read from.
type Context struct {
	// Incarnation is the metadata position at which the partition was created.
	Incarnation uint64
	// OwnerGeneration is the metadata position at which a group's member got the partition. In a request, 0 means the current one.
	OwnerGeneration uint64
	// MetadataPosition is the position that a node must have applied before it serves the request.
	MetadataPosition uint64
}

// ContextSize is how much a Context adds to a reply.
const ContextSize = 24

// GetRoute asks which node a client should send a partition's requests to. The result is a [Route].
type GetRoute struct {
	Stream, Topic wire.Identifier
	Partition     uint32
}

// Route tells a client where to send a partition's requests.
type Route struct {
	Incarnation      uint64
	MetadataPosition uint64
	// View orders the routes of one incarnation: a client never goes back to a lower one.
	View       uint32
	Partitions uint32 // of the topic
	Replica    uint8
}

// Placement describes the replicas of a partition.
type Placement struct {
	Context

	Members []uint8 // replica ids of the nodes that store the partition
	InSync  []uint8 // the members that are up and not lagging
}

// Producer identifies a batch of an idempotent producer.
type Producer struct {
	ID       uint64
	Epoch    uint16
	Sequence uint32 // of the batch's first message
}

// ConsumerExternal is the kind of a consumer group that is coordinated elsewhere and only stores its offsets here.
const ConsumerExternal = wire.ConsumerExternalGroup
