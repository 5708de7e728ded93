package kafka

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// librdkafka fails the queued records of a topic that a broker reports as unknown, and admin clients take that answer as final.
func TestLaggingNodeDoesNotDenyThatATopicExists(t *testing.T) {
	r := startRig(t)
	nodes := r.cluster.Nodes()
	lagging := r.client(kgo.RequestRetries(0)).SeedBrokers()[2]
	r.eventually("the last node", func() bool { _, err := kmsg.NewPtrMetadataRequest().RequestWith(r.ctx, lagging); return err == nil })
	must(0, nodes[2].Stop())
	admin := kadm.NewClient(r.client())
	var id kadm.TopicID
	r.eventually("the topic", func() bool {
		_, _ = admin.CreateTopic(r.ctx, 1, -1, nil, topic)
		topics, _ := admin.ListTopics(r.ctx, topic)
		id = topics[topic].ID
		return topics.Has(topic)
	})
	for _, n := range nodes[:2] {
		n.Kill()
		<-n.Process().Done()
	}
	must(0, nodes[2].Relaunch(r.ctx))

	ask := func(req kmsg.Request) (resp kmsg.Response) {
		r.eventually("a response", func() bool {
			var err error
			resp, err = lagging.Request(r.ctx, req)
			return err == nil
		})
		return resp
	}
	deleted := ask(&kmsg.DeleteTopicsRequest{TopicNames: []string{topic}, Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: new(topic)}}})
	if code := deleted.(*kmsg.DeleteTopicsResponse).Topics[0].ErrorCode; code != kerr.RequestTimedOut.Code {
		t.Errorf("DeleteTopics: %v", kerr.ErrorForCode(code))
	}
	// It leads nothing, so it sends clients to another node.
	describe := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new(topic)}, {TopicID: id}}}
	if resp, err := lagging.Request(r.ctx, describe); err == nil {
		t.Errorf("Metadata: got %+v, want a closed connection", resp)
	}
}
