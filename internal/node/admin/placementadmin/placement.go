package placementadmin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/node/admin/handler"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/node/controller"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// reconnectWait is how long a node whose isolation has just ended needs to hear from all running nodes.
const reconnectWait = 2 * time.Second

func (s *Service) register() {
	movesCall.Handle(s.cfg.Router, s.serveMoves)
	hasLogCall.Handle(s.cfg.Router, s.serveHasLog)
	surveyCall.Handle(s.cfg.Router, s.serveSurvey)
	s.cfg.Broker.Register(
		broker.Command{Run: broker.Handle(s.getPlacement), Authorize: handler.ReadServers},
		broker.Command{Run: broker.Handle(s.getTopicPlacement), Authorize: broker.ByHandler},
		broker.Command{Run: broker.Handle(s.transferLeader), Authorize: handler.ManageServers, Timeout: store.CommitWait},
		broker.Command{Run: broker.Handle(s.recoverPartition), Authorize: handler.ManageServers},
		placementCommand(s, planMove),
		placementCommand(s, s.planRemoval),
		placementCommand(s, s.planDiscard),
	)
}

func (s *Service) getPlacement(ctx context.Context, a *broker.Access, _ *wire.GetPlacement) (wire.Reply, error) {
	cat := a.Catalog
	v := placementView{cat, s.cfg.Peers}
	out := &wire.Placement{Nodes: v.nodes(), UnderReplicated: s.underReplicated(v.cat)}
	moving, now := v.moving(), s.cfg.Clock.Now()
	var progress map[group.ID]MoveReport
	if len(moving) > 0 {
		progress = s.CollectMoves(ctx)
	}
	if v.draining() {
		view := v.liveness()
		s.addReplicaLimits(&view)
		if len(moving) == 0 { // only then can a lack of disk space be what holds up the drain
			s.addDiskUsage(ctx, &view)
		}
		view.Moves = progressOf(cat, progress, now)
		v.addObstacles(out.Nodes, view)
	}
	for _, ref := range moving {
		m := v.describeMove(ref, progress, now)
		stream, t := cat.Topic(wire.ID(ref.Stream), wire.ID(ref.Topic))
		if ref.IsPartition() && a.MayTopic(metadata.ActionDescribeTopic, t) {
			m.Stream, m.Topic = stream.Name, t.Name
		}
		out.Moves = append(out.Moves, m)
	}
	return out, nil
}

func (s *Service) addReplicaLimits(view *controller.View) {
	for id, status := range view.Nodes {
		status.MaxReplicas = s.cfg.Metadata.ReplicaLimit(id)
		view.Nodes[id] = status
	}
}

// MoveProgress asks the leaders of the moving groups for their progress.
func (s *Service) MoveProgress(ctx context.Context) map[group.ID]controller.Progress {
	return progressOf(s.cfg.Metadata.Catalog(), s.CollectMoves(ctx), s.cfg.Clock.Now())
}

func progressOf(cat *metadata.Catalog, reports map[group.ID]MoveReport, now uint64) map[group.ID]controller.Progress {
	stalled := make(map[group.ID]bool, len(reports))
	for id, r := range reports {
		stalled[id] = r.Stalled
	}
	return controller.ProgressOf(cat, stalled, now)
}

func (s *Service) getTopicPlacement(_ context.Context, a *broker.Access, m *wire.GetTopicPlacement) (wire.Reply, error) {
	t, err := a.RequireTopic(metadata.ActionDescribeTopic, m.Stream, m.Topic)
	if err != nil {
		return nil, err
	}
	return placementView{a.Catalog, s.cfg.Peers}.topic(t), nil
}

// placementCommand returns the row of a change of placement. plan validates the request with a current catalog and this node's view of the
// others, and returns the command that starts it.
func placementCommand[T any, Q interface {
	*T
	wire.Request
}](s *Service, plan func(context.Context, *broker.Access, controller.View, Q) (controller.Command, error)) broker.Command {
	run := func(ctx context.Context, a *broker.Access, q Q) (wire.Reply, error) {
		// An outdated catalog could permit a removal that loses a partition.
		if err := s.SyncAndAuthorize(ctx, a, q); err != nil {
			return nil, err
		}
		ctx, cancel := context.WithTimeout(ctx, store.CommitWait)
		defer cancel()
		v := placementView{a.Catalog, s.cfg.Peers}
		view := v.liveness()
		s.addReplicaLimits(&view)
		if s.addDiskUsage(ctx, &view); len(v.moving()) > 0 {
			view.Moves = s.MoveProgress(ctx)
		}
		cmd, err := plan(ctx, a, view, q)
		if err != nil {
			return nil, err
		}
		return new(wire.PlacementChange), s.commitPlacement(ctx, a, q, cmd)
	}
	refusal := broker.RefuseWith(func(r *wire.PlacementChange, why wire.Refusal) { r.Refusal = why.Reason })
	return broker.Command{Run: broker.Handle(run), Authorize: handler.ManageServers, Refusal: refusal}
}

// commitPlacement commits and logs the command that was planned for a request.
func (s *Service) commitPlacement(ctx context.Context, a *broker.Access, q wire.Request, cmd controller.Command) error {
	router := s.cfg.Router
	res := router.Commit(ctx, &metadata.Command{Operation: cmd.Operation, Body: cmd.Body})
	a.LogRequest(q, &res)
	if res.Code() != 0 {
		return res.Failure()
	}
	router.AwaitAppliedEverywhere(ctx, res.Index)
	return nil
}

// SyncAndAuthorize requires manage_servers in the current catalog. A row's check may have used one that lacked a revocation, and these
// changes are not authorized where they are applied.
func (s *Service) SyncAndAuthorize(ctx context.Context, a *broker.Access, q wire.Request) error {
	if !s.syncCatalogFor(ctx, q) {
		return wire.ErrTransientNotAccepted
	}
	a.Refresh()
	return handler.ManageServers(a)
}

// syncCatalogFor makes the catalog current. Before a change that gives up replicas it also lets unreachable nodes reconnect: the catalog
// is current as soon as the link to the metadata leader is back, when this node may still take all others for failed.
func (s *Service) syncCatalogFor(ctx context.Context, q wire.Request) bool {
	ctx, cancel := context.WithTimeout(ctx, store.CommitWait)
	defer cancel()
	removal, _ := q.(*wire.RemoveNode)
	discards := q.Code() == wire.CodeDiscardPartition || q.Code() == wire.CodeRecoverPartition
	if synced := s.cfg.Store.SyncMetadata(ctx); !synced || !discards && (removal == nil || !removal.Dead) {
		return synced
	}
	v := placementView{s.cfg.Metadata.Catalog(), s.cfg.Peers}
	awaited := func(n metadata.Node) bool { return !n.Dead && !v.node(n.ID).Responds() }
	for deadline := time.Now().Add(reconnectWait); slices.ContainsFunc(v.members(), awaited) && time.Now().Before(deadline); {
		if !clock.Sleep(ctx, store.RetryInterval) {
			return false
		}
	}
	return s.cfg.Store.SyncMetadata(ctx)
}

// addDiskUsage measures the sizes of the groups and the free disk space of the nodes.
func (s *Service) addDiskUsage(ctx context.Context, view *controller.View) {
	sizes := s.GroupSizes(ctx)
	view.Size = func(id group.ID) uint64 { return sizes[id] }
	for node, free := range s.cfg.Activity.FreeBytes(ctx) {
		view.Nodes[node] = controller.NodeStatus{Alive: true, FreeBytes: free, Unfit: view.Nodes[node].Unfit} // it has just answered
	}
}

func planMove(_ context.Context, a *broker.Access, view controller.View, q *wire.MoveReplica) (none controller.Command, _ error) {
	t, err := broker.ResolveTopic(a.Catalog, q.Stream, q.Topic)
	if err != nil {
		return none, err
	}
	mp, exists := t.Partition(q.Partition)
	switch {
	case !exists:
		return none, wire.ErrPartitionNotFound
	case q.Cancel:
		return controller.CancelMove(a.Catalog, t.Ref(mp))
	}
	return controller.StartMove(a.Catalog, view, t.Ref(mp), q.From, q.To)
}

func (s *Service) planRemoval(ctx context.Context, a *broker.Access, view controller.View, q *wire.RemoveNode) (controller.Command, error) {
	switch {
	case q.Undo && (q.Dead || q.Discard):
		return controller.Command{}, &wire.Refusal{Reason: "undo cannot be combined with dead or discard"}
	case q.Undo:
		return controller.UndoRemoveNode(a.Catalog, q.Name)
	}
	cmd, err := controller.RemoveNode(a.Catalog, view, q.Name, controller.RemoveOptions{Dead: q.Dead, Discard: q.Discard})
	if err != nil || !q.Discard {
		return cmd, err
	}
	return cmd, s.checkNoObjectsLeft(ctx, a, q.Name)
}

// planDiscard refuses to delete what a recovery can save, unless it is forced.
func (s *Service) planDiscard(
	ctx context.Context, a *broker.Access, view controller.View, q *wire.DiscardPartition,
) (cmd controller.Command, _ error) {
	ref, err := lostGroup(a, q.Stream, q.Topic, q.Partition)
	switch {
	case errors.Is(err, wire.ErrPartitionNotFound) && namesCoordinator(a.Catalog, q.Stream, q.Topic):
		return cmd, &wire.Refusal{Reason: fmt.Sprintf("coordinator %d does not exist: there are %d", q.Partition, len(a.Catalog.Coordinators()))}
	case err != nil:
		return cmd, err
	case ref.IsPartition():
		cmd, err = s.planPartitionDiscard(ctx, a, view, ref)
	default:
		cmd, err = s.planCoordinatorDiscard(ctx, a, view, q.Partition)
	}
	if err != nil || q.Force {
		return cmd, err
	}
	return cmd, controller.CheckNothingLeft(a.Catalog, placementView{a.Catalog, s.cfg.Peers}.liveness(), s.survey(ctx, a.Catalog, ref))
}

func (s *Service) planPartitionDiscard(
	ctx context.Context, a *broker.Access, view controller.View, ref metadata.GroupRef,
) (none controller.Command, _ error) {
	if _, led := s.cfg.Router.CollectReports(ctx)[ref.Group()]; led {
		return none, &wire.Refusal{Reason: "the partition has a primary; to delete its messages, purge the topic; " +
			`if it takes no sends or has corrupt messages, run "whippet partition recover"`}
	}
	view.Lost = func(ref metadata.GroupRef) bool {
		return s.cfg.Router.AllReplicasLost(ctx, store.Key{Stream: ref.Stream, Topic: ref.Topic, ID: ref.Partition, Created: ref.Created})
	}
	return controller.DiscardPartition(a.Catalog, view, ref)
}

// namesCoordinator reports whether a request names a partition of Kafka's offsets topic, which no ordinary topic hides.
func namesCoordinator(cat *metadata.Catalog, stream, topic wire.Identifier) bool {
	_, t := cat.Topic(stream, topic)
	return t == nil && stream == wire.Name(metadata.KafkaStream) && topic == wire.Name(controller.OffsetsTopic)
}

func (s *Service) planCoordinatorDiscard(
	ctx context.Context, a *broker.Access, view controller.View, id uint32,
) (none controller.Command, _ error) {
	mp := a.Catalog.Coordinators()[id]
	if !s.cfg.Router.Coordinator(mp).Leaderless(ctx) {
		return none, &wire.Refusal{Reason: "the coordinator has a leader, or may have one"}
	}
	return controller.DiscardCoordinator(a.Catalog, view, mp, s.FindLogs(ctx, mp))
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
func (s *Service) PlacementMetrics() PlacementMetrics {
	v := placementView{s.cfg.Metadata.Catalog(), s.cfg.Peers}
	m := PlacementMetrics{Nodes: v.nodes(), UnderReplicated: s.underReplicated(v.cat), Moving: len(v.moving())}
	for _, move := range s.cfg.Store.Moves() {
		if m.BytesLeft += move.BytesLeft; move.Stalled {
			m.Stalled++
		}
	}
	return m
}

// underReplicated counts the partitions and coordinators that have fewer in-sync replicas than their replication factor.
func (s *Service) underReplicated(cat *metadata.Catalog) (n uint32) {
	for t, mp := range cat.Partitions() {
		if s.cfg.Broker.CountInSync(mp, s.cfg.Router.Partition(store.KeyOf(t, mp)).Leader().Leader) < cat.ReplicationFactor(t) {
			n++
		}
	}
	for _, mp := range cat.Coordinators() {
		if s.cfg.Broker.CountInSync(mp, s.cfg.Router.Coordinator(mp).Leader().Leader) < cat.ReplicationFactor(nil) {
			n++
		}
	}
	return n
}

// Reassign carries out [controller.Reassign]. err is the outcome for the partitions that are not refused.
func (s *Service) Reassign(ctx context.Context, a *broker.Access, r controller.Reassignment) (refused map[uint32]error, err error) {
	t, view := r.Topic, controller.NewView(a.Catalog.NodeTable().Nodes, func(id uint8) controller.NodeStatus {
		return controller.NodeStatus{Alive: s.cfg.Broker.Node(id).Serving()} // Kafka's clients are told that a stopping node is offline
	})
	plan := controller.Reassign(a.Catalog, view, r)
	if len(plan.Targets) == 0 {
		return plan.Refused, nil
	}
	defer a.Refresh()
	cmd := plan.Command()
	res := s.cfg.Router.Commit(ctx, &metadata.Command{Operation: cmd.Operation, Body: cmd.Body, Node: handler.OwnReplica(s.cfg.Peers)})
	err = metadata.RefusalOf(broker.CommitError(&res))
	for _, target := range plan.Targets {
		id := target.Group.Partition
		replicas := fmt.Sprint(r.Replicas[id])
		a.Audit(err, res.Index, "ReassignPartition", metadata.TopicResource(t), "partition", id, "replicas", replicas)
		if res.Err == nil {
			s.cfg.Logger.Info("partition reassigned", "user", a.UserName(), "topic", t.Kafka.Name, "partition", id, "replicas", replicas)
		}
	}
	if err == nil {
		s.cfg.Router.AwaitAppliedEverywhere(ctx, res.Index)
	}
	return plan.Refused, err
}
