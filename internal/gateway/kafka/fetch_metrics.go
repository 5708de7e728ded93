package kafka

import "github.com/whippetmq/whippet/internal/base/metrics"

// fetchedCount is what a round has read from one partition. It counts only if that round becomes the response.
type fetchedCount struct {
	delivered *metrics.Traffic
	records   uint32
	bytes     int
}

// countDelivered adds the last round to the metrics of the node and of the topics.
func (c *conn) countDelivered(round *fetchRound) {
	c.client.CountDelivered(round.count, round.size)
	for _, f := range c.fetchedCounts {
		f.delivered.Add(f.records, f.bytes)
	}
}
