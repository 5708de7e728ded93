package broker

import (
	"context"
	"testing"

	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/wire"
)

// second is node 2, where another one leads.
type second struct{ cluster.Peers }

func (second) Self() uint64 { return 2 }

// A replica lags until it has what its primary had committed; a primary that does not answer in time changes nothing.
func TestConditionOfAFollower(t *testing.T) {
	r := newRig(t)
	p := r.connect()
	p.login()
	for _, q := range []wire.Request{&wire.CreateStream{Name: "s"}, &wire.CreateTopic{Stream: wire.ID(0), Name: "t", PartitionsCount: 1}} {
		if _, err := p.do(q); err != nil {
			t.Fatal(err)
		}
	}
	_, top := r.machine.Catalog().Topic(wire.ID(0), wire.ID(0))
	part := r.parts.Partition(top, top.Partitions[0])
	if !part.AwaitStart(t.Context(), partitionWait) {
		t.Fatal("the partition does not start")
	}
	here := &Broker{cfg: Config{Peers: second{}}}
	past, cancel := context.WithCancel(t.Context())
	cancel()
	until(t, "its first entry is applied", func() bool { return r.host.Group(part.Group()).Status().Applied > 0 })
	has := r.host.Group(part.Group()).Status().Applied
	for _, step := range []struct {
		told   bool
		commit uint64
		want   Condition
	}{
		{false, 0, Lagging}, {true, has + 1, Lagging}, {true, has, Healthy}, {false, 0, Healthy}, {true, has + 1, Lagging}, {false, 0, Lagging},
	} {
		reports := map[group.ID]route.Report{}
		if step.told {
			reports[part.Group()] = route.Report{GroupReport: cluster.GroupReport{Commit: step.commit}, Node: 1}
		}
		if got := here.condition(past, part, reports); got != step.want {
			t.Errorf("%+v: %s", step, got)
		}
	}
}
