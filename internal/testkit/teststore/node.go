// Package teststore runs a store and a router in memory, for tests of the features above them.
package teststore

import (
	"context"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/auth/credential"
	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/recordbatch"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/wire"
)

// Node is a standalone node. Its methods fail the test on an error.
type Node struct {
	store.Config

	T      *testing.T
	Store  *store.Store
	Router *route.Router

	stop             func()
	client           wire.U128
	session, request uint64
}

// Feature is a service that observes the store.
type Feature interface {
	Observer() store.Observer
	Start()
	Close()
}

// New opens the node's directory, which may be that of a stopped node. [Node.Start] completes it.
func New(t *testing.T, fs vfs.FS, peers cluster.Peers) *Node {
	n := &Node{T: t, client: wire.NewID(), Config: store.Config{
		Metadata: metadata.New(metadata.Config{}), Peers: peers, Memory: memory.New(memory.Unlimited, 1, 0), FS: fs, Dir: "/node",
		Clock: clock.System(nil), Logger: slog.New(slog.DiscardHandler),
	}}
	var err error
	n.Host, err = replica.Open(t.Context(), replica.Config{
		FS: fs, Dir: n.Dir, NodeID: 1, Clock: n.Clock, Shards: 1, BallastBytes: -1, Transport: noLinks{},
	})
	n.Require(err)
	n.MetadataGroup, err = n.Host.StartGroup(t.Context(), replica.GroupConfig{
		ID: replica.MetadataGroup, Dir: "/node/metadata", Voters: []uint64{1}, Machine: n.Metadata,
	})
	n.Require(err)
	n.Require(n.MetadataGroup.WaitReady(t.Context()))
	n.Store = store.New(n.Config)
	n.Router = route.New(route.Config{Store: n.Store, Peers: peers, Memory: n.Memory, Clock: n.Clock, Logger: n.Logger})
	return n
}

type noLinks struct{}

func (noLinks) Send(uint64, []replica.Message) {}

// Start runs the node until the test ends, and logs in as root.
func (n *Node) Start(features ...Feature) {
	n.Apply(metadata.OpRaiseVersion, &metadata.RaiseVersion{Version: metadata.Oldest}) // first, as on a standalone node
	var observers []store.Observer
	for _, f := range features {
		observers = append(observers, f.Observer())
		f.Start()
	}
	n.Store.Start(observers...)
	n.stop = sync.OnceFunc(func() {
		for _, f := range features {
			f.Close()
		}
		n.Store.Close()
		n.Router.Close()
		if err := n.Host.Close(context.Background()); err != nil {
			n.T.Error(err)
		}
	})
	n.T.Cleanup(n.stop)
	if !n.Store.Catalog().Bootstrapped() {
		hash, err := credential.NewHasher(credential.Config{Cheap: true}).Hash(n.T.Context(), "secret")
		n.Require(err)
		n.Apply(metadata.OpBootstrap, &metadata.Bootstrap{Username: "root", PasswordHash: hash})
	}
	secret := metadata.Secret{Revision: n.Store.Catalog().UserByID(0).Revision}
	n.session = n.commit(&metadata.Command{Client: n.client, Operation: wire.OpRegister, Secret: secret}).Session
}

// Stop shuts the node down before the test ends.
func (n *Node) Stop() { n.stop() }

// Require fails the test on an error.
func (n *Node) Require(err error) {
	if n.T.Helper(); err != nil {
		n.T.Fatal(err)
	}
}

func (n *Node) commit(cmd *metadata.Command) metadata.Result {
	n.T.Helper()
	res := n.Router.Commit(n.T.Context(), cmd)
	n.Require(res.Err)
	return res
}

// Apply commits a metadata entry that needs no session.
func (n *Node) Apply(op wire.Operation, entry interface{ Append([]byte) []byte }) {
	n.T.Helper()
	n.commit(&metadata.Command{Operation: op, Body: entry.Append(nil)})
}

// Must executes a send to partition 0, or a change of the metadata.
func (n *Node) Must(req wire.Request) {
	n.T.Helper()
	if q, ok := req.(*wire.SendMessages); ok {
		n.Require(n.Send(n.Partition(q.Stream, q.Topic), &partition.Send{Batch: q.Batch}))
		return
	}
	n.request++
	n.commit(&metadata.Command{
		Client: n.client, Session: n.session, Request: n.request, Operation: wire.OperationFor(req.Code()), Body: req.Append(nil),
	})
}

// Send returns the outcome of a send.
func (n *Node) Send(part *store.Partition, s *partition.Send) error {
	done := make(chan error, 1)
	s.Done = func(s *partition.Send) { done <- s.Err }
	if code := part.Send(n.T.Context(), s, store.Submit{}); code != 0 {
		return code
	}
	return <-done
}

// Produce appends a Kafka batch.
func (n *Node) Produce(part *store.Partition, batch []byte, how store.Submit) {
	n.T.Helper()
	sum, err := recordbatch.Check(batch, 1<<20)
	n.Require(err)
	rec, done := append(make(heapRecord, store.RecordHeadroom), batch...), make(outcome, 1)
	n.Require(route.ErrorOf(part.Produce(n.T.Context(), 0, rec, sum, how, done)))
	n.Require(<-done)
}

// outcome implements store.Answer.
type outcome chan error

func (c outcome) Done(o store.Outcome) { c <- o.Err }

// heapRecord implements store.RecordBuffer.
type heapRecord []byte

func (heapRecord) Retain()         {}
func (heapRecord) Release()        {}
func (r heapRecord) Size() int     { return cap(r) }
func (r heapRecord) Bytes() []byte { return r }

// Partition waits until partition 0 of a topic has a primary.
func (n *Node) Partition(stream, topic wire.Identifier) *store.Partition {
	_, t := n.Store.Catalog().Topic(stream, topic)
	part := n.Store.Partition(t, t.Partitions[0])
	if !part.AwaitStart(n.T.Context(), time.Minute) || !part.Leadership().Ready {
		n.T.Fatal("the partition has no primary")
	}
	return part
}

// CreateTopic creates s/t with pairs of options and values.
func (n *Node) CreateTopic(options ...string) {
	n.T.Helper()
	n.Must(&wire.CreateStream{Name: "s"})
	n.Must(&wire.CreateTopic{Stream: wire.Name("s"), Name: "t", PartitionsCount: 1, Options: Options(options...)})
}

// ConfigureTopic changes options of s/t.
func (n *Node) ConfigureTopic(options ...string) {
	n.T.Helper()
	n.Must(&wire.UpdateTopic{Stream: wire.Name("s"), Topic: wire.Name("t"), Name: "t", Options: Options(options...)})
}

// Options takes pairs of names and values.
func Options(pairs ...string) (o wire.Options) {
	for i := 0; i < len(pairs); i += 2 {
		o = o.Set(pairs[i], wire.StringValue(pairs[i+1]))
	}
	return o
}
