package machine

import (
	"context"

	"github.com/whippetmq/whippet/wire"
)

// Controls operate a running node without a connection, so they work whatever a test does to credentials, TLS and the network.
// Topics have their Kafka names.
type Controls interface {
	// CheckReady returns nil if the node reaches all others, and all its replicas have a leader and have caught up.
	CheckReady() error
	// Reaches reports whether the node has recently heard from another one. New replicas are placed by that view.
	Reaches(replica uint8) bool
	// CreateTopic creates a topic as the root user's Kafka client would. The caller has validated the arguments.
	CreateTopic(ctx context.Context, name string, partitions uint32) error
	// Partition returns the node's view of a partition. It fails with wire.ErrTopicNameNotFound or wire.ErrPartitionNotFound only if the
	// metadata leader agrees.
	Partition(ctx context.Context, topic string, id int) (Partition, error)
	// Lead makes the node the leader of a partition.
	Lead(ctx context.Context, topic string, id int) error
	// Commit appends an operation of the node itself to the metadata log, and returns its result.
	Commit(ctx context.Context, op wire.Operation, body []byte) error
	// Parts returns the node's components.
	Parts() Parts
}

// Partition names nodes by their replica IDs.
type Partition struct {
	Leader   int     // -1 = none is known
	Replicas []uint8 // read-only
}
