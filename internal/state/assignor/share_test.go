package assignor

import (
	"slices"
	"strconv"
	"testing"
)

func TestShareGivesEachPartitionToSeveralMembers(t *testing.T) {
	for _, c := range []struct{ partitions, members, each int }{
		{1, 1, 1}, {3, 50, 3}, {16, 5, 16}, {17, 40, 16}, {100, 1, 100}, {100, 2, 100}, {100, 3, 68}, {1000, 99, 22}, {1000, 1001, 16},
	} {
		members := []Member{{ID: "other", Topics: []int{1}}}
		for i := range c.members {
			members = append(members, Member{ID: strconv.Itoa(i), Topics: []int{0}})
		}
		assigned, readers := Share([]int32{int32(c.partitions), 1, 7}, members), make([]int, c.partitions)
		if !slices.Equal(assigned[0], []Partition{{1, 0}}) {
			t.Errorf("%+v: the subscriber of another topic has %v", c, assigned[0])
		}
		for _, list := range assigned[1:] {
			if !slices.IsSortedFunc(list, Partition.Compare) || len(slices.Compact(list)) != c.each {
				t.Fatalf("%+v: a member has %v", c, list)
			}
			for _, p := range list {
				readers[p.Index]++
			}
		}
		if least, most := slices.Min(readers), slices.Max(readers); least < min(2, c.members) || most > least+1 {
			t.Errorf("%+v: partitions have %d to %d members", c, least, most)
		}
	}
}
