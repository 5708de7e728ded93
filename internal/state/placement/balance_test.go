package placement

import (
	"math/rand/v2"
	"testing"
)

// Small groups move faster than large ones. They must not fill the new nodes while the large ones wait for their turn.
func TestSmallGroupsDoNotDisplaceLargeOnes(t *testing.T) {
	const partitions = 12
	for _, small := range []struct{ topics, partitions int }{{1, 16}, {30, 1}} {
		v := new(View).grow(3, 1).addTopics(1, partitions, 3).addTopics(small.topics, small.partitions, 3).grow(3, 1)
		for i := range v.Groups {
			if v.Groups[i].Size = 1; i < partitions {
				v.Groups[i].Size = 1 << 30
			}
		}
		copied := v.converge(t, balanced, rand.New(rand.NewPCG(1, 2)))
		large, _ := (&View{Groups: v.Groups[:partitions]}).loads()
		checkEven(t, "the replicas of the large topic", large[:6], 2)
		if least := len(v.Groups) * 3 / 2; copied > least*11/10 {
			t.Errorf("%d replicas were copied, where %d suffice", copied, least)
		}
	}
}
