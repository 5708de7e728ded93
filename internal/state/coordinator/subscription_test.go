package coordinator

import (
	"encoding/binary"
	"testing"
)

func subscription(userData string, topics ...string) []byte {
	b := binary.BigEndian.AppendUint32([]byte{0, 1}, uint32(len(topics)))
	for _, topic := range topics {
		b = append(binary.BigEndian.AppendUint16(b, uint16(len(topic))), topic...)
	}
	return append(b, userData...)
}

func TestStaticMemberWithOtherTopicsRebalances(t *testing.T) {
	static := func(metadata []byte) func(*Join) {
		return func(j *Join) { j.Member.Instance, j.Member.Protocols = "b", []Protocol{{"range", metadata}} }
	}
	for name, tc := range map[string]struct {
		subscription []byte
		want         error
	}{
		"one more topic":              {subscription("", "a", "b", "c"), ErrRebalancing},
		"one topic less":              {subscription("", "a"), ErrRebalancing},
		"another order and user data": {subscription("restarted", "b", "a"), nil},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			r.stabilize(instance(""), static(subscription("", "a", "b")))
			r.failover()
			r.join("", static(tc.subscription))
			r.replicate()
			r.want(r.heartbeat(from("m1", 1)), tc.want)
		})
	}
}

func TestTruncatedSubscriptionIsMalformed(t *testing.T) {
	whole := subscription("", "a", "bc")
	for size := range len(whole) + 1 {
		if topics, ok := SubscribedTopics(whole[:size]); ok != (size == len(whole)) || ok && len(topics) != 2 {
			t.Errorf("%d of %d bytes: %q, %v", size, len(whole), topics, ok)
		}
	}
}
