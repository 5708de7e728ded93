package server

import (
	"testing"

	"github.com/whippetmq/whippet/wire"
)

// The node still leads its own partition. An empty reply would keep the worker from moving to the nodes that have the others.
func TestCutOffNodeReportsNoEmptyQueue(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		n := startNodes(f, nil)
		n.settle()
		r := n.login(0)
		stream, topic := r.topic(3, wire.Option{Key: "replication_factor", Value: wire.Uint32Value(1)})
		queue := wire.QueueRef{Stream: stream, Topic: topic, Name: "q"}
		r.must(&wire.PutQueue{QueueRef: queue, Create: true}, nil)
		receive := &wire.ReceiveMessages{QueueRef: queue, Count: 1, WaitMillis: 1000}
		r.must(receive, nil)
		f.cutLinks(true, 0, 1, 2)
		defer f.cutLinks(false, 0, 1, 2)
		f.await("the cut", n.s[0].cutOff)
		r.want(receive, wire.ErrTransientNotAccepted)
	})
}
