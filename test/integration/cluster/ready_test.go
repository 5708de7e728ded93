package server

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/wire"
)

// Who restarts a cluster waits for a node to be ready before the next one: it must have by then what was committed without it.
func TestReadyWhenCaughtUp(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		n := startNodes(f, nil)
		r := n.login(0)
		stream, topic := n.topicOn(r, 3)
		n.halt(2)
		n.settled(stream, topic)
		for i := range 300 {
			r.send(stream, topic, wire.PartitionID(uint32(i%3)), strings.Repeat("x", 10_000))
		}
		n.isolate(2, true)
		n.restart(2)
		if got := n.s[2].Broker.Readiness(); got.Ready || got.Metadata != broker.Leaderless {
			t.Errorf("without the others: %+v", got)
		}
		n.isolate(2, false)
		eventually(t, func() bool { return n.s[2].Broker.Readiness().Ready })
		for p := range uint32(3) {
			if here, there := n.group(2, stream, topic, p).Status(), n.group(0, stream, topic, p).Status(); here.Applied < 100 ||
				here.Applied < there.Applied {
				t.Errorf("partition %d is ready with %d of %d entries", p, here.Applied, there.Applied)
			}
		}
		eventually(t, func() bool { return n.s[0].Broker.Readiness().Ready })
		status := func() []string {
			var st wire.ClusterStatusReply
			r.must(&wire.ClusterStatus{Flags: wire.ClusterStatusGroups}, &st)
			return st.Conditions
		}
		eventually(t, func() bool { return slices.Equal(status(), []string{wire.NodeReady, wire.NodeReady, wire.NodeReady}) })
		n.halt(1)
		eventually(t, func() bool { return slices.Equal(status(), []string{wire.NodeReady, "", wire.NodeReady}) })
		n.halt(2)
		eventually(t, func() bool { got := n.s[0].Broker.Readiness(); return !got.Ready && got.Unhealthy == 3 })
	})
}

func TestDistantNodeIsReadyWithCoordinators(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		n, k := startRawKafka(f)
		k.coordinator(transactionKey, "any")()
		f.awaitReady()
		for i := range 2 {
			f.net.SlowDown(hostOf(i), hostOf(2), 200*time.Millisecond)
			f.net.SlowDown(hostOf(2), hostOf(i), 200*time.Millisecond)
		}
		if got := n.s[2].Broker.ComputeReadiness(); !got.Ready || !got.CaughtUp {
			t.Errorf("the distant node: %v", got)
		}
	})
}
