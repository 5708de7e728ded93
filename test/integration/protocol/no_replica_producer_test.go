package protocol

import (
	"testing"

	"github.com/whippetmq/whippet/internal/testkit/fleet"
)

func TestIdempotentProducerWithoutReplicaAndAcrossMove(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, machines *fleet.Fleet) {
		f := fleet.StartFarTopic(machines, nil)
		w := newPartitionWriter(t, f.S[f.Entry], f.Stream, f.Topic)
		w.wantOffset(0, 1, 0, "a", "b")
		w.wantOffset(0, 1, 0, "a", "b")
		f.Place(0, f.Far[1])
		w.wantOffset(0, 1, 0, "a", "b")
		w.wantRefusal(92, 1, 3)
		w.wantOffset(2, 1, 2, "c")
		f.WantPolled(fleet.PollRequest(f.Stream, f.Topic, 0, 0, 10), "a,b,c")
	})
}
