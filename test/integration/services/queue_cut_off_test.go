package services

import (
	"testing"

	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

// The node still leads its own partition. An empty reply would keep the worker from moving to the nodes that have the others.
func TestCutOffNodeReportsNoEmptyQueue(t *testing.T) {
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartNodes(f, nil)
		n.Settle()
		r := n.Login(0)
		stream, topic := r.NewTopic(3, wire.Option{Key: "replication_factor", Value: wire.Uint32Value(1)})
		queue := wire.QueueRef{Stream: stream, Topic: topic, Name: "q"}
		r.Must(&wire.PutQueue{QueueRef: queue, Create: true}, nil)
		receive := &wire.ReceiveMessages{QueueRef: queue, Count: 1, WaitMillis: 1000}
		r.Must(receive, nil)
		f.CutLinks(true, 0, 1, 2)
		defer f.CutLinks(false, 0, 1, 2)
		f.Await("the cut", n.S[0].CutOff)
		r.Want(receive, wire.ErrTransientNotAccepted)
	})
}
