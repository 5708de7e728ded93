package simulation

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/test/simulation/model"
	"github.com/whippetmq/whippet/wire"
)

const observeEvery = 500 * time.Millisecond

// view is the state of the cluster as one node reports it to an operator. It is immutable.
type view struct {
	at         model.Time // when the first request for it was sent
	leader     string     // of the metadata
	nodes      map[string]wire.NodePlacement
	conditions map[string]string // by node
	order      []string          // the nodes, as groups refers to them
	groups     map[model.Partition]wire.GroupState
	moves      []wire.Move
	primaries  map[model.Partition]string
	placements map[model.Partition]wire.PartitionPlacement
	factors    map[string]int // by topic
	recovered  bool           // nothing was wrong or in progress for this view and the previous one
}

// replicasOf returns a node's condition without the reason for which it waits to stop.
func (v *view) replicasOf(node string) string {
	condition, _, _ := strings.Cut(v.conditions[node], wire.NodeWaitingToStop)
	return condition
}

// observe keeps world.view up to date, and tells the model whenever the cluster has recovered.
func (w *world) observe(ctx context.Context) {
	var c *client.Client
	var via *node
	disconnect := func() {
		if c != nil {
			closing := c
			w.clients.Go(func() { w.closeClient(closing) })
		}
		c = nil
	}
	defer disconnect()
	quietSince := -1 // world.changes at the previous view, if nothing was wrong then
	settledAt := 0   // world.changes when the messages were last settled
	var deficits map[follower]deficit
	for turn := 0; sleep(ctx, observeEvery); turn++ {
		if members := len(w.members()); members > 1 && 2*len(w.reachable()) <= members {
			w.history.ClocksIncomparable()
		}
		if nodes := w.reachable(); len(nodes) > 0 && (c == nil || !via.reachable()) {
			disconnect()
			via = nodes[turn%len(nodes)]
			c, deficits = w.newClient(via), nil
		}
		if c == nil {
			continue
		}
		changes, idle := w.activity()
		v, err := w.inspect(ctx, c)
		if err != nil {
			w.debug("observer", "%v", err)
			disconnect()
			continue
		}
		quiet := idle && w.obstacle(v) == ""
		if now, _ := w.activity(); quiet && quietSince == now {
			v.recovered = true
			w.history.Recovered(v.factors)
			w.confirmRejoins()
			if settledAt != now && !w.realClock && w.settle(w.view.Load(), v) {
				settledAt = now
			}
		}
		w.confirmRepairs(v)
		if quietSince = -1; quiet {
			quietSince = changes
		}
		w.view.Store(v)
		deficits = w.checkInSync(ctx, c, v, deficits)
	}
}

func (w *world) activity() (changes int, idle bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.changes, len(w.active) == 0
}

func (w *world) inspect(ctx context.Context, c *client.Client) (*view, error) {
	ctx, cancel := context.WithTimeout(ctx, w.stretch(4*time.Second))
	defer cancel()
	v := &view{
		at: w.now(), nodes: map[string]wire.NodePlacement{}, conditions: map[string]string{}, primaries: map[model.Partition]string{},
		placements: map[model.Partition]wire.PartitionPlacement{}, factors: map[string]int{}, groups: map[model.Partition]wire.GroupState{},
	}
	if err := c.Connect(ctx); err != nil {
		return nil, err
	}
	status, err := c.ClusterStatus(ctx, true)
	if err != nil {
		return nil, err
	}
	for i, n := range status.Nodes {
		v.order = append(v.order, n.Name)
		if v.conditions[n.Name] = status.Conditions[i]; n.Role == wire.RoleLeader {
			v.leader = n.Name
		}
	}
	for _, g := range status.Groups {
		for _, t := range w.allTopics() {
			if int(g.StreamID) == t.streamID && int(g.TopicID) == t.id && g.Primary != wire.NoNode {
				v.primaries[t.partition(g.PartitionID)] = status.Nodes[g.Primary].Name
				v.groups[t.partition(g.PartitionID)] = g
			}
		}
	}
	placement, err := c.Placement(ctx)
	if err != nil {
		return nil, err
	}
	for _, n := range placement.Nodes {
		v.nodes[n.Name] = n
	}
	v.moves, v.factors[model.Metadata.Topic] = placement.Moves, min(3, len(v.nodes))
	v.factors[model.Coordinators.Topic] = v.factors[model.Metadata.Topic]
	for _, t := range w.allTopics() {
		placed, err := c.TopicPlacement(ctx, t.stream, t.name)
		if errors.Is(err, client.ErrNotFound) {
			continue
		} else if err != nil {
			return nil, err
		}
		v.factors[t.name] = min(int(placed.ReplicationFactor), len(v.nodes))
		for _, p := range placed.Partitions {
			v.placements[t.partition(p.ID)] = p
		}
	}
	return v, nil
}

// obstacle returns what keeps the cluster of a view from being fully recovered, or "".
func (w *world) obstacle(v *view) string {
	if len(v.moves) > 0 {
		return fmt.Sprintf("a move has not finished: %+v", v.moves[0])
	}
	for _, n := range w.members() {
		if _, listed := v.nodes[n.name]; !listed || !n.running() {
			return fmt.Sprintf("%s is not a running member (last exit: %v)", n.name, n.failure())
		}
	}
	for name, n := range v.nodes {
		if n.State != "active" || v.conditions[name] != wire.NodeReady {
			return fmt.Sprintf("%s is %s with the condition %q and the obstacle %q", name, n.State, v.conditions[name], n.Obstacle)
		}
	}
	for p, placed := range v.placements {
		if v.primaries[p] == "" || len(placed.Replicas) != v.factors[p.Topic] {
			return fmt.Sprintf("%v has the primary %q and the replicas %v of %d", p, v.primaries[p], placed.Replicas, v.factors[p.Topic])
		}
	}
	return ""
}

// awaitView waits for a view from now on that has no obstacle. It returns the last obstacle if the limit passes first.
func (w *world) awaitView(limit time.Duration, obstacle func(*view) string) string {
	began := w.now()
	return w.await(limit, func() string {
		if v := w.view.Load(); v.at >= max(began, w.now()-w.stretch(10*time.Second)) {
			return obstacle(v)
		}
		why := "no node reports the state of the cluster"
		for _, n := range w.members() {
			if err := n.failure(); err != nil {
				why += fmt.Sprintf("; %s exits: %v", n.name, err)
			}
		}
		return why
	})
}

func (w *world) awaitReady(n *node, limit time.Duration) string {
	return w.awaitView(limit, func(v *view) string {
		if v.conditions[n.name] != wire.NodeReady {
			return n.name + " is not ready"
		}
		return ""
	})
}

func (w *world) awaitRecovery(limit time.Duration) string {
	return w.awaitView(limit, func(v *view) string {
		if why := w.obstacle(v); why != "" || v.recovered {
			return why
		}
		return "a step has not ended, or the cluster does not stay ready"
	})
}

// healthyPartitions returns the partitions that certainly have a quorum without the nodes that are out, or nil if the metadata may not.
func (w *world) healthyPartitions(v *view) []model.Partition {
	hasQuorum := func(replicas []string, voters int) bool {
		unfit := slices.DeleteFunc(slices.Clone(replicas), func(name string) bool {
			n := w.member(name)
			return n != nil && n.available() && v.conditions[name] == wire.NodeReady
		})
		return len(unfit) <= (voters-1)/2
	}
	// Operators cannot see which nodes vote on the metadata, so any may.
	if !hasQuorum(slices.Collect(maps.Keys(v.nodes)), w.history.Factor(model.Metadata.Topic)) {
		return nil
	}
	return slices.DeleteFunc(append(w.partitions(), w.mirrorPartitions()...), func(p model.Partition) bool {
		placed := v.placements[p]
		voters := len(placed.Replicas) - max(len(placed.Adding), len(placed.Removing))
		changing := w.history.Factor(p.Topic) < voters && len(v.moves) > 0
		return voters == 0 || changing || w.history.MayFail(p) || !hasQuorum(placed.Replicas, voters)
	})
}
