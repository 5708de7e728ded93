package metadata

import (
	"fmt"
	"testing"

	"github.com/whippetmq/whippet/wire"
)

func (r *rig) createAssigned(name string, lists ...[]uint8) Result {
	return r.server(OpCreateKafkaTopic, &CreateKafkaTopic{
		Actor: r.actor(RootUser), Topic: KafkaTopic{Name: name}, Partitions: uint32(len(lists)), Replicas: lists,
		Options: wire.Options{{Key: OptReplicationFactor, Value: wire.Uint32Value(uint32(len(lists[0])))}},
	})
}

func TestReplicaListsAreStoredInTheirOrder(t *testing.T) {
	r, _ := elasticRig(t, 4, Config{})
	r.seed()
	r.raise(v11AssignedReplicas.Version())
	checkCode(t, r.createAssigned("t", []uint8{4}), wire.ErrInvalidReplicationFactor)
	checkCode(t, r.createAssigned("t", []uint8{0, 1}, []uint8{2}), wire.ErrInvalidReplicationFactor)
	checkCode(t, r.createAssigned("t", []uint8{1, 1}), wire.ErrInvalidCommand)
	checkCode(t, r.createAssigned("t", []uint8{3, 1, 0}, []uint8{0, 2, 1}), 0)
	want := func(lists string) {
		t.Helper()
		for _, m := range []*Machine{r.m, r.checkRestorable()} {
			var got [][]uint8
			for _, p := range m.Catalog().KafkaTopic("t").Partitions {
				if got = append(got, p.Replicas()); p.Preferred != p.Replicas()[0] || !m.Catalog().NodeTable().Pinned(p) {
					t.Errorf("partition %+v", p)
				}
			}
			if fmt.Sprint(got) != lists || m.preferred != r.m.preferred {
				t.Errorf("the replicas are %v, want %s", got, lists)
			}
		}
	}
	want("[[3 1 0] [0 2 1]]")

	topic := r.m.Catalog().KafkaTopic("t")
	grow := &GrowKafkaTopic{KafkaTarget: KafkaTarget{r.actor(RootUser), "t", topic.Created}, Partitions: 3, Replicas: ReplicaLists{{2, 1}}}
	checkCode(t, r.server(OpGrowKafkaTopic, grow), wire.ErrInvalidReplicationFactor)
	grow.Replicas = ReplicaLists{{2, 1, 3}}
	checkCode(t, r.server(OpGrowKafkaTopic, grow), 0)
	want("[[3 1 0] [0 2 1] [2 1 3]]")

	ref := topic.Ref(topic.Partitions[0])
	move := Target{Group: ref, Voters: []uint8{0, 2, 3}, Preferred: 2, Manual: true, Order: []uint8{2, 0, 3}}
	checkCode(t, r.server(OpSetTargets, &SetTargets{[]Target{move}}), 0)
	r.finish(ref)
	want("[[2 0 3] [0 2 1] [2 1 3]]")
	checkCode(t, r.target(ref, 1, 2, 3), 0) // a move without an order
	r.finish(ref)
	want("[[1 2 3] [0 2 1] [2 1 3]]")
}
