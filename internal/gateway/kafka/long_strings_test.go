package kafka_test

import (
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A subscription is a byte string, so the topic names in it can be longer than a string of a request or response.
func TestLongSubscribedNameDoesNotBreakTheDescription(t *testing.T) {
	n := start(t)
	c := n.coordinator(n.dial(), "g")
	wantCode(t, "consumer member", c.consumerHeartbeat(consumerJoin("first", "t")).ErrorCode, nil)

	subscription := []byte{0, 0, 0, 0, 0, 2} // version 0, and two topics
	for _, name := range []string{"t", strings.Repeat("x", math.MaxInt16+1)} {
		subscription = append(be.AppendUint16(subscription, uint16(len(name))), name...)
	}
	subscription = be.AppendUint32(subscription, 0) // no user data
	joined := call[*kmsg.JoinGroupResponse](c, &kmsg.JoinGroupRequest{
		Version: 3, Group: "g", SessionTimeoutMillis: 60_000, RebalanceTimeoutMillis: 60_000, ProtocolType: "consumer",
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: subscription}},
	})
	wantCode(t, "classic member", joined.ErrorCode, nil)

	members := c.describeConsumers("g").Members
	if len(members) != 2 {
		t.Fatalf("%d members are described", len(members))
	}
	for _, m := range members {
		if !slices.Equal(m.SubscribedTopics, []string{"t"}) {
			t.Errorf("member %s subscribes to %.20q", m.MemberID, m.SubscribedTopics)
		}
	}
}
