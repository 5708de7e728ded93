package http

import "github.com/whippetmq/whippet/internal/node/store"

// compaction adds the metrics of the passes that this node has run as a primary.
func (s series) compaction(c store.CompactionStats) {
	s.count("whippet_compaction_passes_total", "Compaction passes completed by this node.", c.Passes)
	s.count("whippet_compaction_failures_total", "Compaction passes that failed, excluding those interrupted by a failover.", c.Failures)
	s.count("whippet_compaction_read_bytes_total", "Bytes read by compaction passes.", c.ReadBytes)
	s.count("whippet_compaction_written_bytes_total", "Bytes appended to logs by compaction passes, before replication.", c.WrittenBytes)
	s.count("whippet_compaction_deleted_messages_total", "Superseded records and expired tombstones deleted.", c.DeletedMessages)
	s.gauge("whippet_compaction_last_pass_seconds", "Duration of the last completed compaction pass.", c.LastPass.Seconds())
	s.gauge("whippet_compaction_pending_partitions", "Partitions whose compaction pass is running or queued.", float64(c.Pending))
	s.gauge("whippet_compaction_failing_partitions", "Partitions whose last compaction pass failed.", float64(c.Failing))
}
