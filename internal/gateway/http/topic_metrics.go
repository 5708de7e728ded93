package http

import "github.com/whippetmq/whippet/internal/node/admin/activity"

// topics adds the size and the throughput of each topic on this node.
func (s series) topics(from *activity.Service) {
	for _, t := range from.TopicMetrics() {
		of := []string{"stream", t.Stream, "topic", t.Topic}
		s.gauge("whippet_topic_size_bytes", "Size of the partitions that this node leads, including the object store.", float64(t.Bytes), of...)
		s.gauge("whippet_topic_disk_bytes", "Size of all replicas on this node's disk, without indexes.", float64(t.DiskBytes), of...)
		s.count("whippet_topic_received_messages_total", "Records received from this node's clients and stored.", t.Received.Messages, of...)
		s.count("whippet_topic_received_bytes_total", "Bytes of records received from this node's clients and stored.", t.Received.Bytes, of...)
		s.count("whippet_topic_delivered_messages_total", "Records delivered to this node's consumers.", t.Delivered.Messages, of...)
		s.count("whippet_topic_delivered_bytes_total", "Bytes of records delivered to this node's consumers.", t.Delivered.Bytes, of...)
	}
}
