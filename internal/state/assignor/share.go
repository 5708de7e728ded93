package assignor

import "slices"

// ShareName is the name that Kafka's tools show for the assignor of a share group.
const ShareName = "simple"

// minShared is how many partitions of a topic each member of a share group gets at least, if the topic has as many.
const minShared = 16

// Share is the assignor of share groups. Unlike a [Func] it gives each partition to several subscribers, at least two if there are two,
// so that a member that hangs or has crashed holds up no partition. Each gets a cyclic run of partitions, and the runs start evenly apart.
func Share(partitions []int32, members []Member) [][]Partition {
	subscribers := make([][]int, len(partitions))
	for _, member := range memberOrder(members) {
		for _, topic := range members[member].Topics {
			subscribers[topic] = append(subscribers[topic], member)
		}
	}
	assigned := make([][]Partition, len(members))
	for topic, count := range partitions {
		p, m := int64(count), int64(len(subscribers[topic]))
		for rank, member := range subscribers[topic] {
			first := int64(rank) * p / m
			for i := range min(p, max(minShared, 2*((p+m-1)/m))) {
				assigned[member] = append(assigned[member], Partition{topic, int32((first + i) % p)})
			}
		}
	}
	for _, list := range assigned {
		slices.SortFunc(list, Partition.Compare)
	}
	return assigned
}
