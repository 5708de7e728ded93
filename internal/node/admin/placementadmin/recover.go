package placementadmin

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/controller"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// concurrentSurveys bounds the partitions whose objects the removal of a node looks for at a time.
const concurrentSurveys = 16

var surveyCall = route.NodeCall[metadata.GroupRef, controller.Copy]{Code: cluster.CodeSurveyLog, Effect: command.Read}

func (s *Service) recoverPartition(ctx context.Context, a *broker.Access, q *wire.RecoverPartition) (wire.Reply, error) {
	if err := s.SyncAndAuthorize(ctx, a, q); err != nil {
		return nil, err
	}
	ref, err := lostGroup(a, q.Stream, q.Topic, q.Partition)
	if err != nil {
		return nil, err
	}
	committed := s.highestCommitted(ctx, a.Catalog, ref)
	found := s.survey(ctx, a.Catalog, ref) // last, since it must see a leader that is elected meanwhile
	found.Committed = committed
	report, cmd := controller.Recover(a.Catalog, placementView{a.Catalog, s.cfg.Peers}.liveness(), found, *q)
	if q.DryRun || report.Scanning || report.Refusal != "" {
		return &report, nil
	}
	ctx, cancel := context.WithTimeout(ctx, store.CommitWait)
	defer cancel()
	return &report, s.commitPlacement(ctx, a, q, cmd)
}

// lostGroup finds a partition or coordinator, if the caller may give up its data.
func lostGroup(a *broker.Access, stream, topic wire.Identifier, id uint32) (none metadata.GroupRef, _ error) {
	if namesCoordinator(a.Catalog, stream, topic) {
		if err := a.RequireCluster(metadata.ActionCreateStream); err != nil { // manage_streams, since its groups may read any topic
			return none, err
		}
		if all := a.Catalog.Coordinators(); int(id) < len(all) {
			return metadata.CoordinatorRef(all[id]), nil
		}
		return none, wire.ErrPartitionNotFound
	}
	t, err := a.RequireTopic(metadata.ActionDeleteTopic, stream, topic)
	if err != nil {
		return none, err
	}
	if p, ok := t.Partition(id); ok {
		return t.Ref(p), nil
	}
	return none, wire.ErrPartitionNotFound
}

// survey finds what is left of a group. It asks every node, since any may keep a log from before an earlier recovery.
func (s *Service) survey(ctx context.Context, cat *metadata.Catalog, ref metadata.GroupRef) controller.Survey {
	ctx, cancel := context.WithTimeout(ctx, store.SurveyWait+store.SyncWait)
	defer cancel()
	v := placementView{cat, s.cfg.Peers}
	found := controller.Survey{Group: ref, Copies: make([]controller.Copy, len(v.members()))}
	var wg sync.WaitGroup
	for i, n := range v.members() {
		wg.Go(func() { found.Copies[i] = s.surveyNode(ctx, v, n, ref) })
	}
	var objects []controller.Copy
	if _, t := cat.Topic(wire.ID(ref.Stream), wire.ID(ref.Topic)); t != nil && t.Tiered() {
		objects = append(objects, s.cfg.Store.SurveyObjects(ctx, ref))
	}
	wg.Wait()
	mp, _ := cat.Lookup(ref)
	uninvolved := func(c controller.Copy) bool {
		return !mp.Holds(c.Node) && c.Entries == 0 && (!c.Scanning || mp.Recovery() == nil)
	}
	found.Copies = append(slices.DeleteFunc(found.Copies, uninvolved), objects...)
	return found
}

func (s *Service) surveyNode(ctx context.Context, v placementView, n metadata.Node, ref metadata.GroupRef) (c controller.Copy) {
	var err error
	if !v.node(n.ID).Responds() {
		c.Problem = "unreachable"
	} else if c, err = surveyCall.Call(ctx, s.cfg.Router, cluster.NodeID(n.ID), ref); err != nil {
		c.Problem = fmt.Sprint("no answer: ", err)
	}
	c.Node, c.Source = n.ID, n.Name
	return c
}

// serveSurvey counts a leader that cannot commit as offline, so that a recovery is accepted whenever health recommends it.
func (s *Service) serveSurvey(ctx context.Context, ref metadata.GroupRef) (controller.Copy, error) {
	c, err := s.cfg.Store.SurveyLog(ctx, ref)
	mp, exists := s.cfg.Metadata.Catalog().Lookup(ref)
	if exists && ref.IsPartition() && s.cfg.Scrub.LeadsWithoutCommit(mp) {
		c.Leads = false
	}
	return c, err
}

// highestCommitted returns 0 if a coordinator is lost too. The offsets that a recovery skips in any case must then suffice.
func (s *Service) highestCommitted(ctx context.Context, cat *metadata.Catalog, ref metadata.GroupRef) (highest uint64) {
	_, t := cat.Topic(wire.ID(ref.Stream), wire.ID(ref.Topic))
	if t == nil {
		return 0
	}
	ctx, cancel := context.WithTimeout(ctx, store.SyncWait)
	defer cancel()
	offsets, _ := s.cfg.Router.KafkaOffsets(ctx, store.OffsetQuery{Topic: t})
	for _, o := range offsets {
		if o.Partition.ID == ref.Partition {
			highest = max(highest, o.Lag.Offset)
		}
	}
	return highest
}

// checkNoObjectsLeft refuses to discard the partitions of a node if a recovery can save one from the object store.
func (s *Service) checkNoObjectsLeft(ctx context.Context, a *broker.Access, node string) error {
	view := placementView{a.Catalog, s.cfg.Peers}.liveness()
	checks, ctx := errgroup.WithContext(ctx)
	checks.SetLimit(concurrentSurveys)
	for _, ref := range controller.DiscardedWith(a.Catalog, node) {
		checks.Go(func() error {
			if ctx.Err() != nil {
				return wire.ErrTransientNotAccepted
			}
			objects := []controller.Copy{s.cfg.Store.SurveyObjects(ctx, ref)}
			return controller.CheckNothingLeft(a.Catalog, view, controller.Survey{Group: ref, Copies: objects})
		})
	}
	return checks.Wait()
}

const findLogsTimeout = 2 * time.Second

var hasLogCall = route.NodeCall[group.ID, bool]{
	Code: cluster.CodeCoordinatorLog, Effect: command.Read, Request: route.GroupInHeader, Reply: route.Fixed[bool],
}

// FindLogs returns [store.Replica.HasLog] of a coordinator by replica ID. It omits the nodes that do not answer or do not know yet.
func (s *Service) FindLogs(ctx context.Context, mp metadata.Partition) map[uint8]bool {
	ctx, cancel := context.WithTimeout(ctx, findLogsTimeout)
	defer cancel()
	logs := map[uint8]bool{}
	for _, id := range mp.Holders() {
		if node := cluster.NodeID(id); s.cfg.Peers.Node(node).Responds() {
			if has, err := hasLogCall.Call(ctx, s.cfg.Router, node, mp.Group()); err == nil {
				logs[id] = has
			}
		}
	}
	return logs
}

func (s *Service) serveHasLog(_ context.Context, id group.ID) (bool, error) {
	all := s.cfg.Metadata.Catalog().Coordinators()
	i := slices.IndexFunc(all, func(mp metadata.Partition) bool { return mp.Group() == id })
	if i < 0 {
		return false, wire.ErrResourceNotFound
	}
	if local := s.cfg.Store.Coordinator(all[i]); local != nil {
		if has, known := local.HasLog(); known {
			return has, nil
		}
	}
	return false, wire.ErrTransientNotAccepted
}
