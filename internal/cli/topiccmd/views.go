package topiccmd

import (
	"github.com/whippetmq/whippet/internal/cli/render"
	"github.com/whippetmq/whippet/wire"
)

type partitionView struct {
	ID            uint32   `json:"id"`
	CreatedAt     uint64   `json:"created_at"`
	Segments      uint32   `json:"segments_count"`
	CurrentOffset uint64   `json:"current_offset"`
	Size          uint64   `json:"size"`
	Messages      uint64   `json:"messages_count"`
	Replicas      []string `json:"replicas,omitempty"`
	Adding        []string `json:"adding,omitempty"`
	Removing      []string `json:"removing,omitempty"`
}

type topicDetailsView struct {
	render.TopicView
	KafkaName         string              `json:"kafka_name,omitempty"`
	KafkaConfigs      map[string]string   `json:"kafka_configs,omitempty"` // those that are set
	ReplicationFactor uint32              `json:"replication_factor,omitempty"`
	Partitions        []partitionView     `json:"partitions"`
	Held              []render.HolderView `json:"held_back,omitempty"`
}

func viewTopicDetails(t *wire.TopicDetails) topicDetailsView {
	v := topicDetailsView{TopicView: render.TopicOf(t.Topic), Partitions: []partitionView{}}
	for _, p := range t.Partitions {
		v.Partitions = append(v.Partitions, partitionView{
			ID: p.ID, CreatedAt: p.CreatedAt, Segments: p.SegmentsCount, CurrentOffset: p.CurrentOffset,
			Size: p.SizeBytes, Messages: p.MessagesCount,
		})
	}
	return v
}
