package protocol

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
)

func TestDeletedConfigRevertsToTheNodesDefault(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartTenants(f, func(c *server.Config) {
			c.Kafka.DefaultTopicConfigs = map[string]string{"cleanup.policy": "compact", "retention.ms": "3000"}
		})
		k := n.RawKafka("iggy")
		c, topic := k.Connect(k.Seed), kmsg.ConfigResourceTypeTopic
		create := fleet.TopicCreation(5, 1, "deleted", "replaced")
		create.Topics[0].Configs = []kmsg.CreateTopicsRequestTopicConfig{{Name: "cleanup.policy", Value: new("compact,delete")}}
		c.Call(create)
		c.Call(&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: topic, ResourceName: "deleted",
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "cleanup.policy", Op: kmsg.IncrementalAlterConfigOpDelete}},
		}}})
		// s.t was created with Iggy's protocol, and has no config to revert.
		for _, name := range []string{"replaced", "s.t"} {
			c.Call(&kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{
				ResourceType: topic, ResourceName: name,
				Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: "segment.ms", Value: new("1000")}},
			}}})
		}
		for name, want := range map[string]string{
			"deleted": "compact 3000 604800000 ", "replaced": "compact 3000 1000 ", "s.t": "delete -1 1000 ",
		} {
			got, s := "", f.Running[1]
			for _, e := range s.Admin.Topics.TopicConfigs(s.Catalog().KafkaTopic(name)) {
				if e.Name == "cleanup.policy" || e.Name == "retention.ms" || e.Name == "segment.ms" {
					got += e.Value + " "
				}
			}
			if got != want {
				t.Errorf("%s has %q, want %q", name, got, want)
			}
		}
	})
}
