package coordinator

import "encoding/binary"

// AssignedPartitions returns the partitions of a topic in an assignment of Kafka's consumer protocol: a version (int16) and an array of
// topics, each a name and an array of partitions. The group's leader wrote it, so it may be malformed; then there are none.
func AssignedPartitions(assignment []byte, topic string) (partitions []uint32) {
	be, failed := binary.BigEndian, false
	take := func(n uint64) (b []byte) {
		if failed = failed || n > uint64(len(assignment)); failed {
			return make([]byte, 4)
		}
		b, assignment = assignment[:n], assignment[n:]
		return b
	}
	take(2)
	for topics := be.Uint32(take(4)); topics > 0 && !failed; topics-- {
		name := take(uint64(be.Uint16(take(2))))
		for ids := take(4 * uint64(be.Uint32(take(4)))); len(ids) > 0 && string(name) == topic; ids = ids[4:] {
			partitions = append(partitions, be.Uint32(ids))
		}
	}
	if failed {
		return nil
	}
	return partitions
}
