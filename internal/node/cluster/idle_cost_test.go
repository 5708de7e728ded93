package cluster

import (
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/wire"
)

func TestIdleBalancerVisitsFewGroups(t *testing.T) {
	m := metadata.New(metadata.Config{Nodes: []uint8{0}})
	_ = m.Lead(1, true)
	commit := func(op wire.Operation, body []byte) {
		cmd := &metadata.Command{Operation: op, Body: body, Done: func(metadata.Result) {}}
		if err := m.Apply(record.Entry{Index: m.Applied() + 1, Data: m.Admit(cmd)}, []replica.Request{cmd}); err != nil {
			t.Fatal(err)
		}
	}
	commit(metadata.OpRaiseVersion, (&metadata.RaiseVersion{Version: metadata.Oldest}).Append(nil))
	commit(metadata.OpBootstrap, (&metadata.Bootstrap{Username: "iggy"}).Append(nil))
	const groups, looks = 10_000, 30
	for i := range groups / 1000 {
		topic := metadata.KafkaTopic{Name: fmt.Sprint("t", i)}
		create := metadata.CreateKafkaTopic{Actor: metadata.Actor{CreatedAt: 1}, Topic: topic, Partitions: 1000}
		commit(metadata.OpCreateKafkaTopic, create.Append(nil))
	}
	visits := 0
	b := NewBalancer(BalancerConfig{
		Nodes: func() []uint64 { return []uint64{1} }, Metadata: m,
		Leads: func() bool { return true }, Up: func(uint64) bool { return true },
		Leader: func(replica.GroupID) Hint { visits++; return Hint{Leader: 1} },
	})
	for range looks {
		b.look(time.Now())
	}
	if visits < 2*groups || visits > looks*groupsPerLook {
		t.Errorf("%d visits in %d looks", visits, looks)
	}
}

func TestIdleFailoverLogVisitsFewPartitions(t *testing.T) {
	const partitions, observations = 20_000, 11
	f, visits := NewFailoverLog(slog.New(slog.DiscardHandler), new(Events), 1), 0
	o := Observation{Nodes: []ObservedNode{{1, "a", true, true, false}, {2, "b", true, true, false}}, Leader: 1, Term: 1}
	o.Partitions = func(yield func(PartitionLeader) bool) {
		for id := replica.GroupID(0); id < partitions && yield(PartitionLeader{Group: id, Leader: 2}); id++ {
			visits++
		}
	}
	for range observations {
		f.Observe(o)
	}
	if visits < 2*partitions || visits > partitions+observations*partitionsPerObservation {
		t.Errorf("%d visits in %d observations", visits, observations)
	}
	visits, o.Nodes[1].Alive = 0, false
	f.Observe(o)
	if f.Observe(o); visits != 2*partitions {
		t.Errorf("%d visits in two observations during a failover", visits)
	}
}
