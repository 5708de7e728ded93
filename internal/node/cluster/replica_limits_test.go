package cluster

import "testing"

func TestReplicaLimitsPreferANodesOwnAnnouncement(t *testing.T) {
	limits := replicaLimits{byNode: map[uint64]replicaLimit{}}
	expect := func(when string, want replicaLimit) {
		t.Helper()
		if got := limits.get(3); got != want {
			t.Errorf("%s: got %+v, want %+v", when, got, want)
		}
	}
	limits.learn(location{Node: 2}, map[uint64]replicaLimit{3: {Replicas: 10}})
	expect("relayed", replicaLimit{Replicas: 10})
	limits.learn(location{Node: 3}, map[uint64]replicaLimit{3: {Replicas: 20}})
	limits.learn(location{Node: 2}, map[uint64]replicaLimit{3: {Replicas: 10}})
	expect("after a restart with more memory", replicaLimit{Replicas: 20})
	limits.learn(location{Node: 3}, nil)
	limits.learn(location{Node: 2}, map[uint64]replicaLimit{3: {Replicas: 10}})
	expect("after a rollback to an older release", replicaLimit{})
	limits.learn(location{Node: 2}, map[uint64]replicaLimit{3: {Joined: 7, Replicas: 30}})
	expect("after the ID was reused", replicaLimit{Joined: 7, Replicas: 30})
}
