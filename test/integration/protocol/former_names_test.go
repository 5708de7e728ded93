package protocol

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
)

func TestFormerNameIsNotCreatedAutomatically(t *testing.T) {
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		autoCreate := func(c *server.Config) { c.Kafka.AutoCreate = true }
		n := fleet.StartTenants(f, autoCreate)
		ask := func(name string, want *kerr.Error) {
			t.Helper()
			k := n.RawKafka("tenant")
			for _, version := range []int16{1, 12} {
				req := &kmsg.MetadataRequest{Version: version, AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}}
				k.Want(name, k.At(k.Seed).Call(req).(*kmsg.MetadataResponse).Topics[0].ErrorCode, want)
			}
		}
		n.Check(n.Root.UpdateStream(t.Context(), "s", "renamed"))
		ask("s.t", kerr.UnknownTopicOrPartition)
		ask("s.other", nil)
		f.Stop(1)
		f.Start(1, fleet.WithAllProtocols, autoCreate)
		ask("s.t", kerr.UnknownTopicOrPartition)
		k := n.RawKafka("tenant")
		k.Want("an explicit creation", k.At(k.Seed).Call(fleet.TopicCreation(6, 1, "s.t")).(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode, nil)
		ask("s.t", nil)
	})
}
