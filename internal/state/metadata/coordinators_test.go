package metadata

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestCoordinatorsAreCreatedOnce(t *testing.T) {
	r, _ := newRig(t, Config{Nodes: []uint8{0, 1, 2}})
	create := func() Result { return r.do(&Command{Operation: OpCreateCoordinators}) }
	r.raise(v9KafkaGroups.Version())
	checkCode(t, create(), 0)
	created := r.m.Catalog().Coordinators()
	var preferred [3]int
	for _, p := range created {
		preferred[p.Preferred]++
	}
	if preferred != [3]int{6, 5, 5} || r.m.Catalog().PartitionCount() != 0 {
		t.Errorf("preferred leaders per node: %v; %d partitions", preferred, r.m.Catalog().PartitionCount())
	}
	checkCode(t, create(), 0)
	if d := cmp.Diff(created, r.checkRestorable().Catalog().Coordinators(), cmp.AllowUnexported(Partition{})); d != "" {
		t.Errorf("-want +got\n%s", d)
	}
}

// The hashes are test vectors of FNV-1a.
func TestCoordinatorOfIsFixed(t *testing.T) {
	for group, hash := range map[string]uint32{"": 0x811c9dc5, "a": 0xe40c292c, "foobar": 0xbf9cf968} {
		if got := CoordinatorOf(group); got != int(hash%16) {
			t.Errorf("group %q has coordinator %d", group, got)
		}
	}
}
