package upkeep

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/replica/membership"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/internal/testkit/testwait"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

// cutOffPeers makes a node a follower of the metadata that cannot reach the leader, once cut is set.
type cutOffPeers struct {
	cluster.Peers

	cut *atomic.Bool
}

func (p cutOffPeers) Self() uint64 {
	if p.cut.Load() {
		return 2
	}
	return 1
}

func (cutOffPeers) Ask(context.Context, uint64, *cluster.Request) (*cluster.Reply, error) {
	return nil, errors.New("unreachable")
}

func TestFullPrimaryConfirmsItsLimitsBeforeItTrims(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		var full, cut atomic.Bool
		fs := vfs.NewFaulty(vfs.NewMem(1), func(op vfs.Op) error {
			if full.Load() && op.Kind == vfs.OpWrite && strings.Contains(op.Name, store.StreamsDir) {
				return syscall.ENOSPC
			}
			return nil
		})
		c := startNode(t, fs, cutOffPeers{cluster.Standalone("n"), &cut})
		c.CreateTopic()
		c.sendTombstone("key")
		part := c.s.Partition(c.part())
		learner := membership.ID(1, 2) // it never answers, but the local replica is no longer the only one
		c.Require(c.MetadataGroup.Mover().Assign(membership.Assignment{
			Epoch: 1, Voters: []uint64{1}, Learners: []uint64{learner}, Replicas: []uint64{1, learner},
		}))
		testwait.For(t, "the metadata has a learner", func() bool { return !c.Store.Metadata().Sole() })
		full.Store(true)
		defer full.Store(false)
		if code := part.Submit(t.Context(), &partition.Cut{Kind: partition.SealSegment}); code != 0 {
			t.Fatal(code)
		}
		if synctest.Wait(); !part.DiskFull() {
			t.Fatal("no write waits for space")
		}
		cut.Store(true)
		if err := c.s.trimForLimits(c.topic(), part, &partition.Cut{Kind: partition.TrimBelow, Value: 1}); !errors.Is(err, errMetadataBehind) {
			t.Errorf("the trim was submitted: %v", err)
		}
	})
}
