package coordinator

import "testing"

func TestWhichTopicsAGroupHasLeft(t *testing.T) {
	subscriber := func(topics ...string) Member {
		return Member{Protocols: []Protocol{{"range", encodeSubscription(topics)}}}
	}
	classic := func(protocolType string, members ...Member) *storedGroup {
		return &storedGroup{generation: Generation{ProtocolType: protocolType, Members: members}}
	}
	consumer := func(m ConsumerMember) *storedGroup {
		return &storedGroup{consumers: &consumerTable{members: map[string]*ConsumerMember{"m": &m}}}
	}
	held := []AssignedPartition{{Topic: &Topic{Name: "t"}}}
	holder := subscriber("other")
	holder.Assignment = encodeAssignment(nil, held, nil)
	for _, c := range []struct {
		name  string
		group *storedGroup
		left  bool
	}{
		{"no members", classic(consumerProtocol), false},
		{"another topic", classic(consumerProtocol, subscriber("other")), true},
		{"one of two members", classic(consumerProtocol, subscriber("other"), subscriber("t")), false},
		{"assigned without a subscription", classic(consumerProtocol, holder), false},
		{"a malformed subscription", classic(consumerProtocol, Member{Protocols: []Protocol{{Name: "range"}}}, subscriber("other")), false},
		{"no consumers", classic("connect", subscriber("other")), false},
		{"not yet assigned", consumer(ConsumerMember{Topics: []string{"t"}}), false},
		{"being revoked", consumer(ConsumerMember{Topics: []string{"other"}, Revoking: held}), false},
		{"revoked", consumer(ConsumerMember{Topics: []string{"other"}}), true},
		{"a pattern that is not yet assigned", consumer(ConsumerMember{Pattern: "t.*"}), false},
		{"another pattern", consumer(ConsumerMember{Pattern: "t.+"}), true},
	} {
		s := c.group.subscription()
		for range 2 { // the second answer is remembered
			if s.HasLeft("t") != c.left {
				t.Errorf("%s: left is not %v", c.name, c.left)
			}
		}
	}
}
