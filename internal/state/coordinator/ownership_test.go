package coordinator

import "testing"

// The first member may still take the partitions that count as released, and the targets are older than the purge.
func TestPartitionOfAFormerTopicIDGetsNoNewOwner(t *testing.T) {
	r := newConsumerRig(t)
	a, b := r.consumer("a"), r.consumer("b")
	a.Assignor, b.Assignor = "range", "range"
	a.want("2: t0 t1 t2 t3")
	b.want("3:")
	r.catalog.purges["t"]++
	a.Owned = nil
	a.wantUnacknowledged("3: t0 t1")
	b.want("3:")
	r.changeCatalog(func(*testCatalog) {})
	b.want("4: t2 t3")
}
