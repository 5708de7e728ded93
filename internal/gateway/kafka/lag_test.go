package kafka_test

import (
	"slices"
	"testing"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/wire"
)

func TestLagOfKafkaGroups(t *testing.T) {
	n := start(t)
	c, iggy := n.coordinator(n.dial(), "a"), n.iggy()
	c.mustCreate("t", 1)
	wantCode(t, "produce", c.produce("t", batch(nil, "0", "1", "2")).ErrorCode, nil)
	for group, offset := range map[string]int64{"a": 0, "b": 2, "c": 1000, "none": -1} {
		wantCode(t, "commit", c.commit(group, "t", 0, offset, "note\xff"), nil)
	}
	var got []uint64
	for _, l := range must(iggy.KafkaGroupLags(n.ctx, "kafka", "t")) {
		if got = append(got, l.Messages()); l.Metadata != "note\uFFFD" || (l.Waiting > 0) != (l.Messages() > 0) {
			t.Errorf("got %+v", l)
		}
	}
	if want := []uint64{3, 1, 0}; !slices.Equal(got, want) {
		t.Errorf("got lags %v, want %v", got, want)
	}
	if lags := must(iggy.Lags(n.ctx, "kafka", "t")); len(lags) != 0 {
		t.Errorf("other consumers: %+v", lags)
	}

	reader := &wire.Permissions{Streams: []wire.StreamPermissions{{Topics: []wire.TopicPermissions{{ReadTopic: true}}}}}
	must(iggy.CreateUser(n.ctx, wire.CreateUser{Username: "alice", Password: "password", Status: wire.UserActive, Permissions: reader}))
	alice := must(client.Connect(n.ctx, "iggy://alice:password@"+n.Addr()))
	defer alice.Close()
	if l := must(alice.KafkaGroupLags(n.ctx, "kafka", "t"))[0]; l.Name != "a" || l.Metadata != "" {
		t.Errorf("alice sees %+v", l)
	}
}
