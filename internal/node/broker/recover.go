package broker

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/controller"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// concurrentSurveys bounds the partitions whose objects the removal of a node looks for at a time.
const concurrentSurveys = 16

// recoverPartition answers 9021.
func recoverPartition(c *Conn, bound *binding, q *wire.RecoverPartition) (wire.Reply, error) {
	b := c.b
	if err := c.caller(bound.user).cluster(metadata.ActionManageServers); err != nil {
		return nil, err
	}
	if !b.syncCatalogFor(c.ctx, q) {
		return nil, wire.ErrTransientNotAccepted
	}
	a := c.caller(bound.user)
	ref, err := a.lostGroup(q.Stream, q.Topic, q.Partition)
	if err != nil {
		return nil, err
	}
	if !a.cat.Supports(metadata.RecoveredGroups) {
		return &wire.PartitionRecovery{Refusal: `a recovery needs cluster version 12: upgrade all nodes, and replace those that are lost`}, nil
	}
	committed := b.highestCommitted(c.ctx, a.cat, ref)
	found := b.survey(c.ctx, a.cat, ref) // last, since it must see a leader that is elected meanwhile
	found.Committed = committed
	report, cmd := controller.Recover(a.cat, placementView{a.cat, b.cfg.Peers}.liveness(), found, *q)
	if q.DryRun || report.Scanning || report.Refusal != "" {
		return &report, nil
	}
	ctx, cancel := context.WithTimeout(c.pinnedContext(bound), commitWait)
	defer cancel()
	if err := a.commitPlacement(ctx, q, cmd); err != nil {
		return nil, err
	}
	return &report, nil
}

// lostGroup finds a partition or coordinator, if the caller may give up its data.
func (a caller) lostGroup(stream, topic wire.Identifier, id uint32) (none metadata.GroupRef, _ error) {
	if namesCoordinator(a.cat, stream, topic) {
		if err := a.cluster(metadata.ActionCreateStream); err != nil { // manage_streams, since its groups may read any topic
			return none, err
		}
		if all := a.cat.Coordinators(); int(id) < len(all) {
			return metadata.CoordinatorRef(all[id]), nil
		}
		return none, errNoPartition
	}
	t, err := a.topic(metadata.ActionDeleteTopic, stream, topic)
	if err != nil {
		return none, err
	}
	if p, ok := t.Partition(id); ok {
		return t.Ref(p), nil
	}
	return none, errNoPartition
}

// survey finds what is left of a group. It asks every node, since any may keep a log from before an earlier recovery.
func (b *Broker) survey(ctx context.Context, cat *metadata.Catalog, ref metadata.GroupRef) controller.Survey {
	ctx, cancel := context.WithTimeout(ctx, store.SurveyWait+store.SyncWait)
	defer cancel()
	v := placementView{cat, b.cfg.Peers}
	s := controller.Survey{Group: ref, Copies: make([]controller.Copy, len(v.members()))}
	var wg sync.WaitGroup
	for i, n := range v.members() {
		wg.Go(func() { s.Copies[i] = b.surveyNode(ctx, v, n, ref) })
	}
	var objects []controller.Copy
	if _, t := cat.Topic(wire.ID(ref.Stream), wire.ID(ref.Topic)); t != nil && t.Tiered() {
		objects = append(objects, b.cfg.Store.SurveyObjects(ctx, ref))
	}
	wg.Wait()
	mp, _ := cat.Lookup(ref)
	uninvolved := func(c controller.Copy) bool {
		return !mp.Holds(c.Node) && c.Entries == 0 && (!c.Scanning || mp.Recovery() == nil)
	}
	s.Copies = append(slices.DeleteFunc(s.Copies, uninvolved), objects...)
	return s
}

func (b *Broker) surveyNode(ctx context.Context, v placementView, n metadata.Node, ref metadata.GroupRef) (c controller.Copy) {
	var err error
	if !v.reachable(n.ID) {
		c.Problem = "unreachable"
	} else if c, err = route.CallNodeJSON[controller.Copy](ctx, b.cfg.Router, cluster.NodeID(n.ID), cluster.CodeSurveyLog, ref); err != nil {
		c.Problem = fmt.Sprint("no answer: ", err)
	}
	c.Node, c.Source = n.ID, n.Name
	return c
}

// highestCommitted returns 0 if a coordinator is lost too. The offsets that a recovery skips in any case must then suffice.
func (b *Broker) highestCommitted(ctx context.Context, cat *metadata.Catalog, ref metadata.GroupRef) (highest uint64) {
	_, t := cat.Topic(wire.ID(ref.Stream), wire.ID(ref.Topic))
	if t == nil {
		return 0
	}
	ctx, cancel := context.WithTimeout(ctx, store.SyncWait)
	defer cancel()
	offsets, _ := b.cfg.Router.KafkaOffsets(ctx, t)
	for _, o := range offsets {
		if o.Partition.ID == ref.Partition {
			highest = max(highest, o.Lag.Offset)
		}
	}
	return highest
}

// checkNothingLeft refuses a valid change that would delete what a recovery can save.
func (b *Broker) checkNothingLeft(ctx context.Context, a caller, q wire.Request) error {
	view := placementView{a.cat, b.cfg.Peers}.liveness()
	if m, ok := q.(*wire.DiscardPartition); ok && !m.Force {
		ref, err := a.lostGroup(m.Stream, m.Topic, m.Partition)
		if err != nil {
			return err
		}
		return controller.CheckNothingLeft(a.cat, view, b.survey(ctx, a.cat, ref))
	}
	m, ok := q.(*wire.RemoveNode)
	if !ok || !m.Discard {
		return nil
	}
	checks, ctx := errgroup.WithContext(ctx)
	checks.SetLimit(concurrentSurveys)
	for _, ref := range controller.DiscardedWith(a.cat, m.Name) {
		checks.Go(func() error {
			if ctx.Err() != nil {
				return wire.ErrTransientNotAccepted
			}
			objects := []controller.Copy{b.cfg.Store.SurveyObjects(ctx, ref)}
			return controller.CheckNothingLeft(a.cat, view, controller.Survey{Group: ref, Copies: objects})
		})
	}
	return checks.Wait()
}
