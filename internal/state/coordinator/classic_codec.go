package coordinator

import (
	"encoding/binary"
	"slices"
)

// newestConsumerProtocol is the highest version of subscriptions and assignments. All versions of an assignment have the same fields.
const newestConsumerProtocol = 3

var be = binary.BigEndian

// protocolReader decodes Kafka's consumer protocol. Clients write it, so it may be malformed; after a failure all values are zero.
type protocolReader struct {
	rest   []byte
	failed bool
}

func (r *protocolReader) take(n uint64) (b []byte) {
	if r.failed = r.failed || n > uint64(len(r.rest)); !r.failed {
		b, r.rest = r.rest[:n], r.rest[n:]
	}
	return b
}

func (r *protocolReader) uint16() uint16 {
	if b := r.take(2); !r.failed {
		return be.Uint16(b)
	}
	return 0
}

// count reads the length of an array or a byte string, which is 0 for a null.
func (r *protocolReader) count() uint64 {
	if b := r.take(4); !r.failed {
		return uint64(max(int32(be.Uint32(b)), 0))
	}
	return 0
}

func (r *protocolReader) string() string { return string(r.take(uint64(r.uint16()))) }

// names reads an array of topic names, and returns them sorted and without repeats.
func (r *protocolReader) names() (names []string) {
	for n := r.count(); n > 0 && !r.failed; n-- {
		names = append(names, r.string())
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// partitions reads an array of topics, each a name and an array of partitions. It omits topics without partitions.
func (r *protocolReader) partitions() (topics []TopicPartitions) {
	for n := r.count(); n > 0 && !r.failed; n-- {
		t := TopicPartitions{Topic: r.string()}
		for ids := r.take(4 * r.count()); len(ids) > 0; ids = ids[4:] {
			t.Partitions = append(t.Partitions, be.Uint32(ids))
		}
		if len(t.Partitions) > 0 {
			topics = append(topics, t)
		}
	}
	return topics
}

// classicSubscription is the part of a classic member's subscription that a consumer group needs.
type classicSubscription struct {
	topics []string
	owned  []TopicPartitions // none for an eager member, which stops consuming before it joins
}

func decodeSubscription(data []byte) (s classicSubscription, ok bool) {
	r := protocolReader{rest: data}
	version := r.uint16()
	if s.topics = r.names(); version >= 1 {
		r.take(r.count()) // user data
		s.owned = r.partitions()
	}
	return s, !r.failed
}

// decodePlainAssignment reports false for an assignment that is malformed or has user data, which only the clients' assignor can produce.
func decodePlainAssignment(data []byte) (assigned []TopicPartitions, plain bool) {
	if len(data) == 0 {
		return nil, true
	}
	r := protocolReader{rest: data}
	r.uint16()
	assigned = r.partitions()
	return assigned, (len(r.rest) == 0 || r.count() == 0) && !r.failed
}

// encodeAssignment encodes assignments as one, in the version of a subscription.
func encodeAssignment(subscription []byte, assignments ...[]AssignedPartition) []byte {
	r := protocolReader{rest: subscription}
	dst, topics := be.AppendUint32(be.AppendUint16(nil, min(r.uint16(), newestConsumerProtocol)), 0), uint32(0)
	all := slices.Concat(assignments...)
	slices.SortFunc(all, AssignedPartition.compare)
	for t, partitions := range ByTopic(all) {
		topics++
		dst = be.AppendUint32(appendProtocolString(dst, t.Name), uint32(len(partitions)))
		for _, p := range partitions {
			dst = be.AppendUint32(dst, uint32(p.Index))
		}
	}
	be.PutUint32(dst[2:], topics)
	return be.AppendUint32(dst, 0) // no user data
}

// encodeSubscription encodes topic names in version 0.
func encodeSubscription(topics []string) []byte {
	dst := be.AppendUint32(be.AppendUint16(nil, 0), uint32(len(topics)))
	for _, name := range topics {
		dst = appendProtocolString(dst, name)
	}
	return be.AppendUint32(dst, 0) // no user data
}

func appendProtocolString(dst []byte, s string) []byte {
	return append(be.AppendUint16(dst, uint16(len(s))), s...)
}
