package kafka_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/whippetmq/whippet/client"
)

func TestCleanupPolicyKeepsTheTopicSizeLimit(t *testing.T) {
	n := start(t)
	n.dial().mustCreate("other", 1) // creates the stream
	admin, iggy := n.admin(), n.iggy()
	const limit = 10 << 30
	must(iggy.CreateTopic(n.ctx, "kafka", "t", client.TopicConfig{Partitions: 1, MaxSize: limit}))
	for _, policy := range []string{"compact", "delete", "compact", "compact,delete"} {
		err := must(admin.AlterTopicConfigs(n.ctx, []kadm.AlterConfig{{Name: "cleanup.policy", Value: &policy}}, "t"))[0].Err
		if got := must(iggy.Topic(n.ctx, "kafka", "t")).MaxTopicSize; err != nil || got != limit {
			t.Errorf("cleanup.policy=%s: max_topic_size is %d, want %d; error %v", policy, got, uint64(limit), err)
		}
	}
}
