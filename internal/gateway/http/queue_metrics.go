package http

import "github.com/whippetmq/whippet/internal/node/admin"

// queues adds the metrics of the queues in the partitions that this node leads.
func (s series) queues(from *admin.Service) {
	queues, total := from.QueueMetrics()
	for _, q := range queues {
		of := []string{"stream", q.Stream, "topic", q.Topic, "queue", q.Name}
		s.gauge("whippet_queue_backlog_messages", "Unfinished records, including locked, delayed and dead ones.", float64(q.Backlog), of...)
		s.gauge("whippet_queue_locked_messages", "Records that workers hold.", float64(q.Locked), of...)
		s.gauge("whippet_queue_delayed_messages", "Records that wait for their redelivery.", float64(q.Delayed), of...)
		s.gauge("whippet_queue_dead_messages", "Rejected records that wait to be sent to the dead-letter topic.", float64(q.Dead), of...)
		s.gauge("whippet_queue_oldest_message_age_seconds", "Age of the oldest unfinished record.", float64(q.OldestAgeMillis)/1000, of...)
		s.gauge("whippet_queue_full_partitions", "Partitions at their limit of tracked records.", float64(q.FullPartitions), of...)
	}
	for event, n := range map[string]uint64{
		"delivered": total.Delivered, "redelivered": total.Redelivered, "accepted": total.Accepted, "released": total.Released,
		"rejected": total.Rejected, "timed_out": total.TimedOut, "dead_lettered": total.DeadLettered, "trimmed": total.Trimmed,
	} {
		s.count("whippet_queue_messages_total", "Records of all queues, by event. Trimmed means deleted while unfinished.", n, "event", event)
	}
	s.count("whippet_queue_dead_letter_failures_total", "Failed sends to a dead-letter topic.", total.DeadLetterFailures)
}
