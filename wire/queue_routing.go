package wire

// ReceiveRouting says how a worker has chosen the node for a [ReceiveMessages]. In every mode the node may deliver messages of any
// partition. Servers before version 0.4.0 ignore it.
type ReceiveRouting uint8

// Modes of a ReceiveMessages request.
const (
	// ReceiveUnrouted has the node ask the primaries in rotation.
	ReceiveUnrouted ReceiveRouting = iota
	// ReceiveDiscover is ReceiveUnrouted, and the reply lists the primaries unless the request has their id or some are unreachable.
	ReceiveDiscover
	// ReceiveInTurn has the node try its own partitions first, because the worker asks the primaries in rotation. The request fails with
	// ErrTransientNotAccepted as soon as its id of the primaries is not the node's.
	ReceiveInTurn
	// ReceiveInParallel is ReceiveInTurn for a worker that waits at all primaries. The node waits for the messages of other nodes only in
	// case no worker takes them there.
	ReceiveInParallel
)

// QueuePrimaries lists the nodes that lead the partitions of a queue's topic.
//
//	id u64, list of (node name text32, list of partitions u32)
type QueuePrimaries struct {
	// ID changes with the list, and is never 0.
	ID    uint64
	Nodes []QueuePrimary
}

// QueuePrimary is a node, by its name in the roster, with the partitions that it leads.
type QueuePrimary struct {
	Name       string
	Partitions []uint32
}
