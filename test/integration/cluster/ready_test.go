package cluster

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

// Who restarts a cluster waits for a node to be ready before the next one: it must have by then what was committed without it.
func TestReadyWhenCaughtUp(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartNodes(f, nil)
		r := n.Login(0)
		stream, topic := n.TopicOn(r, 3)
		n.Halt(2)
		n.Settled(stream, topic)
		for i := range 300 {
			r.Send(stream, topic, wire.PartitionID(uint32(i%3)), strings.Repeat("x", 10_000))
		}
		n.Isolate(2, true)
		n.Restart(2)
		if got := n.S[2].Broker.Readiness(); got.Ready || got.Metadata != broker.Leaderless {
			t.Errorf("without the others: %+v", got)
		}
		n.Isolate(2, false)
		fleet.Eventually(t, func() bool { return n.S[2].Broker.Readiness().Ready })
		for p := range uint32(3) {
			if here, there := n.Group(2, stream, topic, p).Status(), n.Group(0, stream, topic, p).Status(); here.Applied < 100 ||
				here.Applied < there.Applied {
				t.Errorf("partition %d is ready with %d of %d entries", p, here.Applied, there.Applied)
			}
		}
		fleet.Eventually(t, func() bool { return n.S[0].Broker.Readiness().Ready })
		status := func() []string {
			var st wire.ClusterStatusReply
			r.Must(&wire.ClusterStatus{Flags: wire.ClusterStatusGroups}, &st)
			return st.Conditions
		}
		fleet.Eventually(t, func() bool { return slices.Equal(status(), []string{wire.NodeReady, wire.NodeReady, wire.NodeReady}) })
		n.Halt(1)
		fleet.Eventually(t, func() bool { return slices.Equal(status(), []string{wire.NodeReady, "", wire.NodeReady}) })
		n.Halt(2)
		fleet.Eventually(t, func() bool { got := n.S[0].Broker.Readiness(); return !got.Ready && got.Unhealthy == 3 })
	})
}

func TestDistantNodeIsReadyWithCoordinators(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n, k := fleet.StartRawKafka(f)
		k.Coordinator(fleet.TransactionKey, "any")()
		f.AwaitReady()
		for i := range 2 {
			f.Net.SlowDown(fleet.HostOf(i), fleet.HostOf(2), 200*time.Millisecond)
			f.Net.SlowDown(fleet.HostOf(2), fleet.HostOf(i), 200*time.Millisecond)
		}
		if got := n.S[2].Broker.ComputeReadiness(); !got.Ready || !got.CaughtUp {
			t.Errorf("the distant node: %v", got)
		}
	})
}
