package server

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestFormerNameIsNotCreatedAutomatically(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		autoCreate := func(c *Config) { c.Kafka.AutoCreate = true }
		n := startTenants(f, autoCreate)
		ask := func(name string, want *kerr.Error) {
			t.Helper()
			k := n.rawKafka("tenant")
			for _, version := range []int16{1, 12} {
				req := &kmsg.MetadataRequest{Version: version, AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}}
				k.want(name, k.at(k.seed).call(req).(*kmsg.MetadataResponse).Topics[0].ErrorCode, want)
			}
		}
		n.check(n.root.UpdateStream(t.Context(), "s", "renamed"))
		ask("s.t", kerr.UnknownTopicOrPartition)
		ask("s.other", nil)
		f.stop(1)
		f.start(1, withAllProtocols, autoCreate)
		ask("s.t", kerr.UnknownTopicOrPartition)
		k := n.rawKafka("tenant")
		k.want("an explicit creation", k.at(k.seed).call(topicCreation(6, 1, "s.t")).(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode, nil)
		ask("s.t", nil)
	})
}
