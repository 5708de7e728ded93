package broker

import (
	"context"
	"errors"

	"github.com/whippetmq/whippet/internal/cluster"
	"github.com/whippetmq/whippet/internal/metadata"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/segment"
	"github.com/whippetmq/whippet/wire"
)

// flushPartition answers 102 when all that was acknowledged of a partition before is on the disks of a quorum. Messages are in the file
// when they are acknowledged, so that a flush without fsync has nothing else to do, and does the same.
func (c *Conn) flushPartition(bound *binding, m *wire.FlushUnsavedBuffer) (wire.Reply, error) {
	single := wire.Consumer{Kind: wire.ConsumerSingle}
	t, err := c.resolve(bound.user, bound.client, metadata.RuleSend, single, m.Stream, m.Topic, m.PartitionID)
	if err != nil {
		return nil, err
	}
	mp, ok := c.b.cfg.Metadata.Catalog().Partition(t.part.Stream, t.part.Topic, t.part.ID)
	if !ok || mp.Group() != t.part.Group {
		return nil, errNoPartition
	}
	if !t.part.wait(c.ctx, partitionWait) {
		return nil, wire.ErrTransientNotAccepted
	}
	ctx, cancel := context.WithTimeout(c.ctx, commitWait)
	defer cancel()
	index, code := c.b.acknowledged(ctx, t.part)
	if code != 0 {
		return nil, code
	}
	return nil, c.b.flushAll(ctx, t.part, mp.Members, index)
}

// acknowledged is the index up to which a partition's log is committed, as its primary knows it.
func (b *Broker) acknowledged(ctx context.Context, part *Partition) (uint64, wire.ErrorCode) {
	reply, code, here := b.toPrimary(ctx, part, committedRequest(part.Group))
	switch {
	case code != 0:
		return 0, code
	case !here:
		return reply.Commit, 0
	case part.group.VerifyLeader(ctx) != nil:
		return 0, wire.ErrTransientNotAccepted
	}
	return part.group.Status().Commit, 0
}

// flushAll has all replicas of a partition flushed up to an index, and returns when a quorum has done so.
func (b *Broker) flushAll(ctx context.Context, part *Partition, members []uint8, index uint64) error {
	outcomes := make(chan wire.ErrorCode, len(members))
	for _, m := range members {
		node := cluster.NodeID(m)
		flush := func() {
			if node == b.self() {
				outcomes <- flushHere(ctx, part.group, index)
				return
			}
			outcomes <- callCode(b.cfg.Peers.Ask(ctx, node, &cluster.Request{
				Operation: wire.OpNonReplicated, Code: cluster.CodeFlush, Group: part.Group, Body: le.AppendUint64(nil, index),
			}))
		}
		if !b.spawn(flush) {
			return wire.ErrTransientNotAccepted
		}
	}
	lacking := len(members)/2 + 1
	var refused wire.ErrorCode
	for range members {
		if code := <-outcomes; code != 0 {
			refused = code
		} else if lacking--; lacking == 0 {
			return nil
		}
	}
	switch refused {
	case wire.ErrInvalidCommand:
		return wire.ErrFeatureUnavailable // the other nodes are of an older release
	case wire.ErrCannotSyncFile:
		return refused
	}
	return wire.ErrTransientNotAccepted
}

// flushHere flushes this node's replica.
func flushHere(ctx context.Context, g *replica.Group, index uint64) wire.ErrorCode {
	switch err := g.Flush(ctx, index); {
	case err == nil:
		return 0
	case errors.Is(err, segment.ErrSyncFailed):
		return wire.ErrCannotSyncFile
	}
	return wire.ErrTransientNotAccepted
}

// serveFlush flushes this node's replica for another node.
func (b *Broker) serveFlush(ctx context.Context, r *cluster.Request) *cluster.Reply {
	part := b.cfg.Partitions.find(r.Group)
	if part == nil || len(r.Body) != 8 || !part.wait(ctx, partitionWait) {
		return cluster.Refusal(cluster.Hint{})
	}
	return &cluster.Reply{Status: flushHere(ctx, part.group, le.Uint64(r.Body))}
}
