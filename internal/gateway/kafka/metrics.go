package kafka

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/node/broker"
)

// measure makes each API record the time from the start of a request until its response is ready.
func (t apiTable) measure(b *broker.Broker) {
	for i := range t {
		start, latency := t[i].start, b.KafkaLatency(t[i].key.Name())
		t[i].start = func(c *conn, req kmsg.Request) finisher {
			began := time.Now()
			finish := start(c, req)
			return func() (kmsg.Response, error) {
				defer func() { latency.Observe(uint32(c.remote.Port()), time.Since(began)) }()
				return finish()
			}
		}
	}
}
