package coordinator

import (
	"bytes"
	"slices"
)

// consumerProtocol is the protocol type of Kafka's consumers.
const consumerProtocol = "consumer"

// SubscribedTopics returns the topics in a subscription of Kafka's consumer protocol, sorted and without repeats. In all versions they
// follow the version (int16) as an array of strings. It reports false for a malformed subscription.
func SubscribedTopics(subscription []byte) (topics []string, ok bool) {
	r := protocolReader{rest: subscription}
	r.uint16()
	if topics = r.names(); r.failed {
		return nil, false
	}
	return topics, true
}

// changesTopics reports whether a consumer joins with other topics than it had. The rest of a subscription, such as the partitions that
// the member owns, changes with every restart. The metadata of other protocol types is opaque.
func (g *activeGroup) changesTopics(before, after *Member) bool {
	old, _ := before.Subscription(g.protocol)
	next, _ := after.Subscription(g.protocol)
	if g.protocolType != consumerProtocol || bytes.Equal(old, next) {
		return false
	}
	oldTopics, _ := SubscribedTopics(old)
	nextTopics, _ := SubscribedTopics(next)
	return !slices.Equal(oldTopics, nextTopics)
}

// Interest is what a member reads.
type Interest struct {
	Topics  []string
	Pattern string // has passed [CheckPattern]
	// Unresolved is set for a classic consumer without topics, whose own pattern may match some later.
	Unresolved bool
	// Opaque is set for a member that is not a consumer, such as a schema registry, or whose subscription is malformed. It may use any topic.
	Opaque bool
	// Share is set for a member of a share group.
	Share bool
	// Divisible is set for a member from whose assignment a topic can be withheld.
	Divisible bool
}

// Interest returns what the member is going to read.
func (j *Join) Interest() Interest { return j.Member.interest(j.ProtocolType) }

func (m *Member) interest(protocolType string) Interest {
	if protocolType != consumerProtocol || len(m.Protocols) == 0 {
		return Interest{Opaque: true}
	}
	topics, ok := SubscribedTopics(m.Protocols[0].Metadata)
	divisible := ok && !slices.ContainsFunc(m.Protocols, func(p Protocol) bool { return !followsSubscriptions(p.Name) })
	return Interest{Topics: topics, Unresolved: ok && len(topics) == 0, Opaque: !ok, Divisible: divisible}
}
