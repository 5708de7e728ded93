package server

import "testing"

func TestIdempotentProducerWithoutReplicaAndAcrossMove(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, machines *fleet) {
		f := startFarTopic(machines, nil)
		w := newPartitionWriter(t, f.s[f.entry], f.stream, f.topic)
		w.wantOffset(0, 1, 0, "a", "b")
		w.wantOffset(0, 1, 0, "a", "b")
		f.place(0, f.far[1])
		w.wantOffset(0, 1, 0, "a", "b")
		w.wantRefusal(92, 1, 3)
		w.wantOffset(2, 1, 2, "c")
		f.wantPolled(pollRequest(f.stream, f.topic, 0, 0, 10), "a,b,c")
	})
}
