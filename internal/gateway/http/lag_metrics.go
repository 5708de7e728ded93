package http

import (
	"strconv"

	"github.com/whippetmq/whippet/internal/node/admin/grouplag"
)

// lags adds the lag of consumer groups in the partitions that this node leads.
func (s series) lags(from *grouplag.Service) {
	partitions, groups := from.GroupLags()
	for _, l := range groups {
		of := lagLabels(l)
		s.gauge("whippet_group_lag_messages",
			"Consumer group lag in records, summed over the partitions that this node leads.", float64(l.Messages), of...)
		s.gauge("whippet_group_lag_seconds",
			"Age of a consumer group's oldest unread record in the partitions that this node leads.", l.Waiting.Seconds(), of...)
	}
	for _, l := range partitions {
		of := lagLabels(l, "partition", strconv.Itoa(int(l.Partition)))
		s.gauge("whippet_partition_lag_messages", "Consumer group lag in records, for the partitions with the largest lag.",
			float64(l.Messages), of...)
		s.gauge("whippet_partition_lag_seconds", "Age of a consumer group's oldest unread record, for the partitions with the largest lag.",
			l.Waiting.Seconds(), of...)
	}
	coverage := from.LagCoverage()
	s.gauge("whippet_partition_lag_omitted", "Lags of a group in a partition that count in the totals, but have no series of their own.",
		float64(coverage.Omitted))
	s.gauge("whippet_partition_lag_unmeasured", "Lags of a group in a partition whose age is from an earlier scrape, or unknown.",
		float64(coverage.Unmeasured))
	s.gauge("whippet_group_lag_incomplete", "1 if Kafka groups are missing, because their coordinator is unavailable.",
		number(coverage.Incomplete))
}

// lagLabels gives only Kafka groups a protocol, so that the series of other groups stay as they were.
func lagLabels(l grouplag.Lag, partition ...string) []string {
	labels := append(append([]string{"stream", l.Stream, "topic", l.Topic}, partition...), "group", l.Group)
	if l.Kafka {
		labels = append(labels, "protocol", "kafka")
	}
	return labels
}
