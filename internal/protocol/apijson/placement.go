package apijson

import "github.com/whippetmq/whippet/wire"

// Move is a running replica move. The fields that name a topic are null for the metadata and for coordinators.
type Move struct {
	Kind      string   `json:"kind"`
	StreamID  *uint32  `json:"stream_id"`
	Stream    *string  `json:"stream"` // also null if the user may not read the topic
	TopicID   *uint32  `json:"topic_id"`
	Topic     *string  `json:"topic"`
	Partition uint32   `json:"partition_id"`
	From      []string `json:"from"`
	To        []string `json:"to"`
	Step      string   `json:"step"`
	BytesLeft uint64   `json:"bytes_left"`
	Stalled   bool     `json:"stalled"`
}

// MovesOf converts a list of moves. The result is not nil.
func MovesOf(moves []wire.Move) []Move {
	out := make([]Move, len(moves))
	for i, m := range moves {
		out[i] = Move{
			Kind: m.Kind, Partition: m.Partition, From: nonNil(m.From), To: nonNil(m.To), Step: m.Step, BytesLeft: m.BytesLeft, Stalled: m.Stalled,
		}
		if m.Kind == "partition" {
			out[i].StreamID, out[i].TopicID = &m.StreamID, &m.TopicID
		}
		if m.Topic != "" {
			out[i].Stream, out[i].Topic = &m.Stream, &m.Topic
		}
	}
	return out
}

// TopicPlacement is a topic's replication factor and the nodes that hold its partitions.
type TopicPlacement struct {
	ReplicationFactor uint32               `json:"replication_factor"`
	Partitions        []PartitionPlacement `json:"partitions"`
}

// PartitionPlacement names the nodes that hold a partition, and those of them that a running move adds and removes.
type PartitionPlacement struct {
	ID       uint32   `json:"id"`
	Replicas []string `json:"replicas"`
	Adding   []string `json:"adding"`
	Removing []string `json:"removing"`
}

// TopicPlacementOf converts a reply.
func TopicPlacementOf(t *wire.TopicPlacement) TopicPlacement {
	out := TopicPlacement{t.ReplicationFactor, make([]PartitionPlacement, len(t.Partitions))}
	for i, p := range t.Partitions {
		out.Partitions[i] = PartitionPlacement{p.ID, nonNil(p.Replicas), nonNil(p.Adding), nonNil(p.Removing)}
	}
	return out
}

func nonNil(names []string) []string { return append([]string{}, names...) }
