package assignor

import "slices"

// Range gives each subscriber of a topic a run of consecutive partitions, and the first subscribers one more if they do not divide
// evenly. Topics with the same subscribers and partition count are co-partitioned: a member gets the same indexes of each.
func Range(partitions []int32, members []Member) [][]Partition {
	waiting := make([]int32, len(partitions)) // the subscribers of each topic that have not been served
	for i := range members {
		for _, topic := range members[i].Topics {
			waiting[topic]++
		}
	}
	next := make([]int32, len(partitions))
	result := make([][]Partition, len(members))
	for _, i := range memberOrder(members) {
		for _, topic := range members[i].Topics {
			left := partitions[topic] - next[topic]
			if left == 0 {
				continue
			}
			for range (left-1)/waiting[topic] + 1 {
				result[i] = append(result[i], Partition{topic, next[topic]})
				next[topic]++
			}
			waiting[topic]--
		}
		slices.SortFunc(result[i], Partition.Compare)
	}
	return result
}
