package kafka_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/server"
)

// A coordinator's records are larger than the requests that cause them, so the limit for requests must not apply to them.
func TestCoordinatorRecordMayExceedTheMessageSize(t *testing.T) {
	n := start(t, func(c *server.Config) { c.Bus.MaxMessage = 64 << 10 })
	c := n.coordinator(n.dial(), "g")
	c.mustCreate("t", 1)
	resp := call[*kmsg.OffsetCommitResponse](c, &kmsg.OffsetCommitRequest{
		Version: 8, Group: "g", Generation: -1,
		Topics: []kmsg.OffsetCommitRequestTopic{{Topic: "t", Partitions: make([]kmsg.OffsetCommitRequestTopicPartition, 2000)}},
	})
	wantCode(t, "commit", resp.Topics[0].Partitions[0].ErrorCode, nil)
}
