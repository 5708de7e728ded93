package kafka

import "github.com/twmb/franz-go/pkg/kmsg"

// The first versions whose responses can name a partition's leader, and its address.
const (
	produceHintsSince = 10
	fetchBrokersSince = 16
)

// clearNewerTags resets the tagged fields that the version of a response lacks. kmsg writes them into every flexible version, which
// crashes librdkafka and makes the Java client throw.
func clearNewerTags(resp kmsg.Response) {
	switch resp := resp.(type) {
	case *kmsg.ProduceResponse:
		if resp.Version >= produceHintsSince {
			return
		}
		resp.Brokers = nil
		for _, t := range resp.Topics {
			for i := range t.Partitions {
				t.Partitions[i].CurrentLeader.Default()
			}
		}
	case *kmsg.FetchResponse:
		if resp.Version < fetchBrokersSince {
			resp.Brokers = nil
		}
	}
}
