package kafka

import "github.com/twmb/franz-go/pkg/kmsg"

// produceHintsSince is the first version whose response can name a partition's leader and its address.
const produceHintsSince = 10

// clearNewerTags resets the tagged fields that the version of a response lacks. kmsg writes them into every flexible version, which
// crashes librdkafka and makes the Java client throw.
func clearNewerTags(resp kmsg.Response) {
	if resp, ok := resp.(*kmsg.ProduceResponse); ok && resp.Version < produceHintsSince {
		resp.Brokers = nil
		for _, t := range resp.Topics {
			for i := range t.Partitions {
				t.Partitions[i].CurrentLeader.Default()
			}
		}
	}
}
