package coordinator

import "testing"

// renamedCatalog is a catalog whose last entry has given the name t to another topic.
type renamedCatalog struct{ *testCatalog }

func (c renamedCatalog) RenamedSince(Catalog) map[string]uint64 {
	return map[string]uint64{"t": c.index}
}

func TestNewLeaderFencesOnlyForRenamesAfterTheGeneration(t *testing.T) {
	r := newRig(t)
	renamedAt := func(index uint64) {
		r.leader.cfg.Catalog = func() Catalog { return renamedCatalog{&testCatalog{index: index}} }
	}
	subscribe := func(j *Join) { j.Member.Protocols = []Protocol{{"range", subscription("", "t")}} }
	renamedAt(5)
	r.stabilize(subscribe, subscribe)

	r.failover()
	renamedAt(5)
	r.want(r.heartbeat(from("m1", 1)), nil)

	r.failover()
	renamedAt(6)
	r.want(r.heartbeat(from("m1", 1)), ErrUnknownMember)
}
