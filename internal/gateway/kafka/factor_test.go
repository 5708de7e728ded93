package kafka_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/whippetmq/whippet/internal/state/metadata"
)

// Only a factor that the nodes can honour is stored. The others follow the default when the node becomes a cluster.
func TestCreateTopicsStoresTheReplicationFactor(t *testing.T) {
	n := start(t)
	c, iggy := n.dial(), n.iggy()
	for name, tt := range map[string]struct {
		factor   int16
		explicit bool
	}{"default": {-1, false}, "one": {1, true}, "three": {3, false}} {
		topic := newTopic(name, 1)
		topic.ReplicationFactor = tt.factor
		created := c.createTopics(topic)[0]
		if err := kerr.ErrorForCode(created.ErrorCode); err != nil || created.ReplicationFactor != 1 {
			t.Fatalf("%s: factor %d, %v", name, created.ReplicationFactor, err)
		}
		details := must(iggy.Topic(n.ctx, metadata.KafkaStream, name))
		if _, explicit := details.Options.Get(metadata.OptReplicationFactor); explicit != tt.explicit {
			t.Errorf("%s: options %v", name, details.Options)
		}
	}
}
