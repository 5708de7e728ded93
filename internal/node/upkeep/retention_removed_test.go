package upkeep

import (
	"math"
	"testing"
	"testing/synctest"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/compaction"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/teststore"
	"github.com/whippetmq/whippet/internal/testkit/testwait"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

// slowStops is a service that checks partitions only on request. A replica's stop waits for release, as it would for a hung disk.
type slowStops struct {
	*Service

	release chan struct{}
}

func (slowStops) Start() {}

func (s slowStops) Observer() store.Observer {
	return store.Observer{Stopped: func(*store.Partition) { <-s.release }}
}

// Each job requests another check, so one that fails at once would keep a core busy.
func TestRemovedReplicaStartsNoJobWhileItStops(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c := compacted{Node: teststore.New(t, vfs.NewMem(1), cluster.Standalone("n"))}
		c.s = New(Config{Host: c.Host, Store: c.Store, Router: c.Router, Peers: c.Peers, Clock: c.Clock, Logger: c.Logger, Memory: c.Memory})
		c.s.retention.watched = map[Partition]uint64{}
		service := slowStops{c.s, make(chan struct{})}
		c.Start(service)
		defer close(service.release)
		c.CreateTopic("cleanup.policy", "compact", "segment.ms", "5000")
		c.sendTombstone("key")
		part := c.s.Partition(c.part())
		testwait.For(t, "the segment is due for a seal", func() bool {
			action, _, _ := part.nextCompaction(c.topic(), math.MaxUint64)
			return action != compaction.None
		})

		c.Apply(metadata.OpSeedNodes, &metadata.SeedNodes{Nodes: []metadata.Node{{ID: 0, Name: "n"}, {ID: 1, Name: "other"}}})
		_, placement, _ := part.Find(c.Store.Catalog())
		ref := metadata.GroupRef{Stream: part.Stream, Topic: part.Topic, Partition: part.ID, Created: part.Created}
		target := metadata.Target{Group: ref, Epoch: placement.Epoch(), Voters: []uint8{1}, Preferred: 1}
		c.Apply(metadata.OpSetTargets, &metadata.SetTargets{Targets: []metadata.Target{target}})
		c.Apply(metadata.OpFinishMoves, &metadata.FinishMoves{Moves: []metadata.FinishedMove{{Group: ref, Epoch: c.Store.Catalog().Index()}}})
		synctest.Wait()
		if !part.Deleted() || !part.Leadership().Ready {
			t.Fatalf("removed: %t; %+v", part.Deleted(), part.Leadership())
		}

		c.s.retention.due.Add(part)
		c.s.checkRetention()
		synctest.Wait()
		if len(c.s.retention.due.Take()) > 0 {
			t.Error("the partition is due again at once")
		}
	})
}
