package broker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/node/controller"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// reconnectWait is how long a node whose isolation has just ended needs to hear from all running nodes.
const reconnectWait = 2 * time.Second

// getPlacement answers 9016.
func getPlacement(c *Conn, bound *binding, _ *wire.GetPlacement) (wire.Reply, error) {
	b := c.b
	cat := b.cfg.Metadata.Catalog()
	if err := c.caller(bound.user).cluster(metadata.ActionReadServers); err != nil {
		return nil, err
	}
	v := placementView{cat, b.cfg.Peers}
	out := &wire.Placement{Nodes: v.nodes(), UnderReplicated: b.underReplicated(v.cat)}
	moving, now := v.moving(), b.cfg.Clock.Now()
	var progress map[group.ID]route.MoveReport
	if len(moving) > 0 {
		progress = b.cfg.Router.CollectMoves(c.ctx)
	}
	if v.draining() {
		view := v.liveness()
		if len(moving) == 0 { // only then can a lack of disk space be what holds up the drain
			b.addDiskUsage(c.ctx, &view)
		}
		view.Moves = progressOf(cat, progress, now)
		v.addObstacles(out.Nodes, view)
	}
	for _, ref := range moving {
		m := v.describeMove(ref, progress, now)
		s, t := cat.Topic(wire.ID(ref.Stream), wire.ID(ref.Topic))
		if ref.IsPartition() && (caller{c, cat, bound.user}).mayTopic(metadata.ActionDescribeTopic, t) {
			m.Stream, m.Topic = s.Name, t.Name
		}
		out.Moves = append(out.Moves, m)
	}
	return out, nil
}

// MoveProgress asks the leaders of the moving groups for their progress.
func (b *Broker) MoveProgress(ctx context.Context) map[group.ID]controller.Progress {
	return progressOf(b.cfg.Metadata.Catalog(), b.cfg.Router.CollectMoves(ctx), b.cfg.Clock.Now())
}

func progressOf(cat *metadata.Catalog, reports map[group.ID]route.MoveReport, now uint64) map[group.ID]controller.Progress {
	stalled := make(map[group.ID]bool, len(reports))
	for id, r := range reports {
		stalled[id] = r.Stalled
	}
	return controller.ProgressOf(cat, stalled, now)
}

// getTopicPlacement answers 9017.
func getTopicPlacement(c *Conn, bound *binding, m *wire.GetTopicPlacement) (wire.Reply, error) {
	cat := c.b.cfg.Metadata.Catalog()
	t, err := caller{c, cat, bound.user}.topic(metadata.ActionDescribeTopic, m.Stream, m.Topic)
	if err != nil {
		return nil, err
	}
	return placementView{cat, c.b.cfg.Peers}.topic(t), nil
}

// changePlacement answers 9018 to 9020. The node that is asked validates the change with a current catalog and its view of the other nodes.
func changePlacement(c *Conn, bound *binding, q wire.Request) (wire.Reply, error) {
	b := c.b
	if err := c.caller(bound.user).cluster(metadata.ActionManageServers); err != nil {
		return nil, err
	}
	// An outdated catalog could permit a removal that loses a partition.
	if !b.syncCatalogFor(c.ctx, q) {
		return nil, wire.ErrTransientNotAccepted
	}
	ctx, cancel := context.WithTimeout(c.pinnedContext(bound), commitWait)
	defer cancel()
	a := c.caller(bound.user)
	cmd, err := b.planChange(ctx, a, q)
	if err == nil {
		err = b.checkNothingLeft(ctx, a, q)
	}
	if refusal, ok := errors.AsType[*wire.Refusal](err); ok {
		return &wire.PlacementChange{Refusal: refusal.Reason}, nil
	}
	if err == nil {
		err = a.commitPlacement(ctx, q, cmd)
	}
	if err != nil {
		return nil, err
	}
	return &wire.PlacementChange{}, nil
}

// commitPlacement commits and logs the command that was planned for a request.
func (a caller) commitPlacement(ctx context.Context, q wire.Request, cmd controller.Command) error {
	router := a.c.b.cfg.Router
	res := router.Commit(ctx, &metadata.Command{Operation: cmd.Operation, Body: cmd.Body})
	a.logRequest(q, &res)
	if code := res.Code(); code != 0 {
		return code
	}
	router.AwaitAppliedEverywhere(ctx, res.Index)
	return nil
}

// syncCatalogFor makes the catalog current. Before a change that gives up replicas it also lets unreachable nodes reconnect: the catalog
// is current as soon as the link to the metadata leader is back, when this node may still take all others for failed.
func (b *Broker) syncCatalogFor(ctx context.Context, q wire.Request) bool {
	ctx, cancel := context.WithTimeout(ctx, commitWait)
	defer cancel()
	removal, _ := q.(*wire.RemoveNode)
	discards := q.Code() == wire.CodeDiscardPartition || q.Code() == wire.CodeRecoverPartition
	if synced := b.cfg.Store.SyncMetadata(ctx); !synced || !discards && (removal == nil || !removal.Dead) {
		return synced
	}
	v := placementView{b.cfg.Metadata.Catalog(), b.cfg.Peers}
	awaited := func(n metadata.Node) bool { return !n.Dead && !v.reachable(n.ID) }
	for deadline := time.Now().Add(reconnectWait); slices.ContainsFunc(v.members(), awaited) && time.Now().Before(deadline); {
		if !clock.Sleep(ctx, store.RetryInterval) {
			return false
		}
	}
	return b.cfg.Store.SyncMetadata(ctx)
}

// addDiskUsage measures the sizes of the groups and the free disk space of the nodes.
func (b *Broker) addDiskUsage(ctx context.Context, view *controller.View) {
	sizes := b.GroupSizes(ctx)
	view.Size = func(id group.ID) uint64 { return sizes[id] }
	for node, free := range b.FreeBytes(ctx) {
		view.Nodes[node] = controller.NodeStatus{Alive: true, FreeBytes: free}
	}
}

// planChange validates an operator's request, and returns the command that starts it. The error may be a *wire.Refusal.
func (b *Broker) planChange(ctx context.Context, a caller, q wire.Request) (none controller.Command, err error) {
	cat := a.cat
	v := placementView{cat, b.cfg.Peers}
	view := v.liveness()
	if b.addDiskUsage(ctx, &view); len(v.moving()) > 0 {
		view.Moves = b.MoveProgress(ctx)
	}
	findRef := func(stream, topic wire.Identifier, id uint32) (metadata.GroupRef, error) {
		t, err := findTopic(cat, stream, topic)
		if err != nil {
			return metadata.GroupRef{}, err
		}
		p, ok := t.Partition(id)
		if !ok {
			return metadata.GroupRef{}, errNoPartition
		}
		return t.Ref(p), nil
	}
	switch m := q.(type) {
	case *wire.MoveReplica:
		ref, err := findRef(m.Stream, m.Topic, m.Partition)
		switch {
		case err != nil:
			return none, err
		case m.Cancel:
			return controller.CancelMove(cat, ref)
		}
		return controller.StartMove(cat, view, ref, m.From, m.To)
	case *wire.DiscardPartition:
		if namesCoordinator(cat, m.Stream, m.Topic) {
			return b.planCoordinatorDiscard(ctx, a, view, m.Partition)
		}
		ref, err := a.lostGroup(m.Stream, m.Topic, m.Partition)
		if err != nil {
			return none, err
		}
		if _, led := b.cfg.Router.CollectReports(ctx)[ref.Group()]; led {
			return none, &wire.Refusal{Reason: "the partition has a primary; to delete its messages, purge the topic; " +
				`if it takes no sends or has corrupt messages, run "whippet partition recover"`}
		}
		view.Lost = func(ref metadata.GroupRef) bool {
			return b.cfg.Router.AllReplicasLost(ctx, store.Key{Stream: ref.Stream, Topic: ref.Topic, ID: ref.Partition, Created: ref.Created})
		}
		return controller.DiscardPartition(cat, view, ref)
	case *wire.RemoveNode:
		switch {
		case m.Undo && (m.Dead || m.Discard):
			return none, &wire.Refusal{Reason: "undo cannot be combined with dead or discard"}
		case m.Undo:
			return controller.UndoRemoveNode(cat, m.Name)
		}
		return controller.RemoveNode(cat, view, m.Name, controller.RemoveOptions{Dead: m.Dead, Discard: m.Discard})
	}
	return none, wire.ErrInvalidCommand
}

// namesCoordinator reports whether a request names a partition of Kafka's offsets topic, which no ordinary topic hides.
func namesCoordinator(cat *metadata.Catalog, stream, topic wire.Identifier) bool {
	_, t := cat.Topic(stream, topic)
	return t == nil && stream == wire.Name(metadata.KafkaStream) && topic == wire.Name(controller.OffsetsTopic)
}

func (b *Broker) planCoordinatorDiscard(ctx context.Context, a caller, view controller.View, id uint32) (none controller.Command, _ error) {
	if err := a.cluster(metadata.ActionCreateStream); err != nil { // manage_streams, since its groups may read any topic
		return none, err
	}
	coordinators := a.cat.Coordinators()
	if int(id) >= len(coordinators) {
		return none, &wire.Refusal{Reason: fmt.Sprintf("coordinator %d does not exist: there are %d", id, len(coordinators))}
	}
	c := b.cfg.Router.Coordinator(coordinators[id])
	if !c.Leaderless(ctx) {
		return none, &wire.Refusal{Reason: "the coordinator has a leader, or may have one"}
	}
	return controller.DiscardCoordinator(a.cat, view, coordinators[id], c.FindLogs(ctx))
}

// PlacementMetrics describes the cluster as this node sees it, and the moves of the groups that it leads.
type PlacementMetrics struct {
	Nodes           []wire.NodePlacement
	UnderReplicated uint32
	Moving          int // groups in the whole cluster

	Stalled   int
	BytesLeft int64
}

// PlacementMetrics asks no other node.
func (b *Broker) PlacementMetrics() PlacementMetrics {
	v := placementView{b.cfg.Metadata.Catalog(), b.cfg.Peers}
	m := PlacementMetrics{Nodes: v.nodes(), UnderReplicated: b.underReplicated(v.cat), Moving: len(v.moving())}
	for _, move := range b.cfg.Store.Moves() {
		if m.BytesLeft += move.BytesLeft; move.Stalled {
			m.Stalled++
		}
	}
	return m
}
