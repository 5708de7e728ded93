package store

import "testing"

// A sole replica wins its election before its start ends. If the signal of the election is received in between, Led omits the replica,
// and without another signal the other nodes would not learn of its leader.
func TestLeadershipIsSignaledWhenTheStartEnds(t *testing.T) {
	r := newRig(t)
	p := r.connect()
	p.login()
	stream, id := p.topicOf(1)
	_, topic := r.machine.Catalog().Topic(stream, id)
	elected := r.parts.Partition(topic, topic.Partitions[0])
	if !elected.AwaitStart(t.Context(), StartWait) {
		t.Fatal("the partition has not started")
	}
	starting := &Replica{store: r.parts, id: elected.id, incarnation: elected.incarnation, raft: elected.raft, started: make(chan struct{})}
	select {
	case <-r.parts.LeadershipChanged():
	default:
	}
	r.parts.completeStart(starting, nil, "", nil)
	if len(r.parts.LeadershipChanged()) == 0 {
		t.Error("no signal")
	}
}

func TestLeadershipChangesVisitOnlySignaledGroups(t *testing.T) {
	r := newRig(t)
	p := r.connect()
	p.login()
	stream, id := p.topicOf(1)
	_, topic := r.machine.Catalog().Topic(stream, id)
	part := r.parts.Partition(topic, topic.Partitions[0])
	if !part.AwaitStart(t.Context(), StartWait) {
		t.Fatal("the partition has not started")
	}
	visits := 0
	for range 10 {
		if r.parts.TakeLeadershipChanges()[part.id] == part.Leadership().Term {
			visits++
		}
	}
	if visits < 1 || visits > 2 { // the election and the end of the start each signal it
		t.Errorf("the partition was reported %d times", visits)
	}
}
