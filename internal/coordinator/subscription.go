package coordinator

import (
	"bytes"
	"encoding/binary"
	"slices"
)

// consumerProtocol is the protocol type of Kafka's consumers.
const consumerProtocol = "consumer"

// SubscribedTopics returns the topics in a subscription of Kafka's consumer protocol, sorted and without repeats. In all versions they
// follow the version (int16) as an array of strings. It reports false for a malformed subscription.
func SubscribedTopics(subscription []byte) (topics []string, ok bool) {
	const headerSize = 2 + 4
	if len(subscription) < headerSize {
		return nil, false
	}
	be, rest := binary.BigEndian, subscription[headerSize:]
	for n := int32(be.Uint32(subscription[2:])); n > 0; n-- {
		if len(rest) < 2 || len(rest)-2 < int(be.Uint16(rest)) {
			return nil, false
		}
		end := 2 + int(be.Uint16(rest))
		topics, rest = append(topics, string(rest[2:end])), rest[end:]
	}
	slices.Sort(topics)
	return slices.Compact(topics), true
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
