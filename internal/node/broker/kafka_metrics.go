package broker

import (
	"sync"

	"github.com/whippetmq/whippet/internal/base/metrics"
)

// kafkaProduceAPI is the name of the Kafka API that sends messages.
const kafkaProduceAPI = "Produce"

// kafkaLatencies has a histogram for each Kafka API, by its name.
type kafkaLatencies struct{ byAPI sync.Map }

// KafkaLatency returns the histogram for the requests of a Kafka API.
func (b *Broker) KafkaLatency(api string) *metrics.Histogram {
	h, _ := b.meters.kafka.byAPI.LoadOrStore(api, new(metrics.Histogram))
	return h.(*metrics.Histogram)
}

// read returns the latencies of the APIs that have been used.
func (l *kafkaLatencies) read() (used []CommandLatency) {
	for api, h := range l.byAPI.Range {
		if took := h.(*metrics.Histogram).Read(); took.Count > 0 {
			used = append(used, CommandLatency{api.(string), took})
		}
	}
	return used
}

// CountFetchSessions adds n to the number of open fetch sessions.
func (b *Broker) CountFetchSessions(n int64) { b.meters.fetchSessions.Add(n) }

// CountDelivered adds the records of a Fetch response to the node's metrics.
func (k *KafkaConn) CountDelivered(records uint32, bytes int) {
	k.c.b.meters.delivered.add(k.c.id, records, bytes)
}
