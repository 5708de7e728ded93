package broker

import (
	"context"
	"fmt"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/controller"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// SearchRecordTime is [store.Partition.SearchRecordTime].
func (p KafkaPartition) SearchRecordTime(ctx context.Context, timestamp int64, level store.Isolation) (store.ListedOffset, error) {
	local := p.part.Local()
	if local == nil {
		return store.ListedOffset{}, wire.ErrTransientNotAccepted
	}
	return local.SearchRecordTime(ctx, p.Topic, timestamp, level, p.c.budget)
}

// LogDir describes the node's data directory. The sizes of its disk are -1 if they are unknown.
func (b *Broker) LogDir() (path string, total, free int64) {
	usable, all, err := vfs.OS().Free(b.cfg.DataDir)
	if err != nil {
		return b.cfg.DataDir, -1, -1
	}
	return b.cfg.DataDir, int64(all), int64(usable)
}

// LogSize returns the size of this node's replica of a partition; ok is false if none is running.
func (b *Broker) LogSize(t *metadata.Topic, mp metadata.Partition) (size uint64, ok bool) {
	if part := b.cfg.Store.Partition(t, mp); part != nil {
		return part.LogSize()
	}
	return 0, false
}

// Reassign carries out [controller.Reassign]. err is the outcome for the partitions that are not refused.
func (a *Access) Reassign(ctx context.Context, r controller.Reassignment) (refused map[uint32]error, err error) {
	b, t, view := a.c.b, r.Topic, controller.View{Nodes: map[uint8]controller.NodeStatus{}}
	for _, n := range a.Catalog.NodeTable().Nodes {
		view.Nodes[n.ID] = controller.NodeStatus{Alive: b.ReplicaAlive(n.ID)}
	}
	plan := controller.Reassign(a.Catalog, view, r)
	if len(plan.Targets) == 0 {
		return plan.Refused, nil
	}
	defer a.Refresh()
	cmd := plan.Command()
	res := b.cfg.Router.Commit(ctx, &metadata.Command{Operation: cmd.Operation, Body: cmd.Body, Node: b.cfg.Replica})
	for _, target := range plan.Targets {
		id := target.Group.Partition
		replicas := fmt.Sprint(r.Replicas[id])
		a.c.audit.change(failure(&res), res.Index, a.user, "ReassignPartition", metadata.TopicResource(t), "partition", id, "replicas", replicas)
		if res.Err == nil {
			b.cfg.Logger.Info("partition reassigned", "user", b.userName(a.user), "topic", t.Kafka.Name, "partition", id, "replicas", replicas)
		}
	}
	if res.Err != nil {
		return plan.Refused, res.Code()
	}
	b.cfg.Router.AwaitAppliedEverywhere(ctx, res.Index)
	return plan.Refused, nil
}

// MetadataQuorum asks the metadata leader for the state of its group. It needs [metadata.KafkaTools].
func (b *Broker) MetadataQuorum(ctx context.Context) (store.QuorumStatus, error) {
	ctx, cancel := context.WithTimeout(ctx, store.ReadWait)
	defer cancel()
	return route.CallLeaderJSON[store.QuorumStatus](ctx, b.cfg.Router, b.meta, cluster.CodeQuorum, struct{}{})
}

func (b *Broker) serveQuorum(ctx context.Context, _ struct{}) (store.QuorumStatus, error) {
	return b.meta.QuorumStatus(ctx)
}

// ElectPreferred makes the preferred replica the leader of a partition.
func (b *Broker) ElectPreferred(ctx context.Context, mp metadata.Partition) error {
	ctx, cancel := context.WithTimeout(ctx, commitWait)
	defer cancel()
	return b.cfg.Router.TransferPartition(ctx, mp.Group(), cluster.NodeID(mp.Preferred))
}
