package store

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
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/wire"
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
			if full.Load() && op.Kind == vfs.OpWrite && strings.Contains(op.Name, StreamsDir) {
				return syscall.ENOSPC
			}
			return nil
		})
		r := newRigOn(t, fs, "", metadata.Config{}, func(c *Config) { c.Peers = cutOffPeers{c.Peers, &cut} })
		c := compacted{peer: r.connect()}
		c.login()
		c.must(&wire.CreateStream{Name: "s"})
		c.must(&wire.CreateTopic{Stream: wire.Name("s"), Name: "t", PartitionsCount: 1})
		c.sendTombstone("key")
		part := c.reader().Part
		topic, _, _ := part.find(r.parts.Catalog())
		r.addLearner(r.parts.Metadata())
		full.Store(true)
		defer full.Store(false)
		if code := part.submit(t.Context(), &partition.Cut{Kind: partition.SealSegment}, Submit{}); code != 0 {
			t.Fatal(code)
		}
		if synctest.Wait(); !part.DiskFull() {
			t.Fatal("no write waits for space")
		}
		cut.Store(true)
		if err := r.parts.trimForLimits(topic, part, &partition.Cut{Kind: partition.TrimBelow, Value: 1}); !errors.Is(err, errMetadataBehind) {
			t.Errorf("the trim was submitted: %v", err)
		}
	})
}
