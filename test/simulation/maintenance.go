package simulation

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/test/simulation/model"
	"github.com/whippetmq/whippet/wire"
)

const (
	// reportEvery is how often the operator asks, and reportLimit for how long.
	reportEvery, reportLimit = 100 * time.Millisecond, 30 * time.Second
	// maintainedNodes bounds the cost of a rolling procedure.
	maintainedNodes = 3

	byHealth, byInSyncList = "by the cluster's health", "by Kafka's in-sync list"
)

// maintenanceRows are operators who go on as soon as the product reports that they may. The model believes those reports too, so it does
// not excuse what follows from a wrong one.
var maintenanceRows = []row{
	{name: "restart when in sync", needs: threeNodes, run: maintain(restartWhenInSync), sometimes: []string{byHealth, byInSyncList}},
	{name: "replace when in sync", needs: threeNodes, run: maintain(replaceWhenInSync), sometimes: []string{byHealth, byInSyncList}},
	{name: "destroy when moved", needs: threeNodes, moves: true, run: maintain(destroyWhenMoved)},
	{name: "destroy when removed", needs: severalNodes, moves: true, run: maintain(destroyWhenRemoved)},
	{name: "destroy when replicated", needs: severalNodes, moves: true, run: maintain(destroyWhenReplicated)},
	{name: majorityReturnsRow, needs: threeNodes, run: maintain(serveWithMajority)},
	{
		name: impatientStops, needs: shutdownsWait, run: maintain(stopImpatiently),
		sometimes: []string{besideDeadNode, besideRestart, allToldToStop, waitExpired},
	},
}

func threeNodes(c Cluster) bool { return c.Nodes >= 3 }

func isMaintenanceRow(name string) bool {
	return slices.ContainsFunc(maintenanceRows, func(r row) bool { return r.name == name })
}

// maintenance is a step of maintenanceRows. As the plan's outage it is the only step, and measures the stalls itself.
type maintenance struct {
	*step

	redundant []model.Partition // those that must be served throughout; nil = stalls are not measured
	downSince model.Time        // when the latest node went down; 0 = none has
	destroys  bool              // the nodes lose their disks
}

func maintain(procedure func(*maintenance) bool) func(*step) bool {
	return func(s *step) bool {
		m, v := &maintenance{step: s}, s.view.Load()
		if s.Stays && v.recovered && len(v.nodes) >= 3 {
			m.redundant = slices.DeleteFunc(s.healthyPartitions(v), func(p model.Partition) bool {
				return len(v.placements[p].Replicas) < 3 || s.hasCorruptCopy(p) || s.hasCorruptCopy(model.Metadata)
			})
		}
		defer m.endWindow()
		return procedure(m)
	}
}

// hasCorruptCopy is true if a partition has a fault that the product may not know of yet.
func (w *world) hasCorruptCopy(p model.Partition) bool {
	return slices.ContainsFunc(w.members(), func(n *node) bool { return w.history.Damaged(n.name, p) == model.Corrupt })
}

// takeDown stops a node with halt, and returns after its downtime. While stalls are measured, that often exceeds the stall bound.
func (m *maintenance) takeDown(halt func() (release func()), downtime time.Duration) (release func()) {
	m.endWindow()
	if release = halt(); len(m.redundant) > 0 {
		const long = model.StallBound + 1500*time.Millisecond
		downtime = pick(m.rng, downtime, long)
	}
	m.beginWindow()
	sleep(m.ctx, downtime)
	return release
}

func (m *maintenance) beginWindow() {
	if len(m.redundant) > 0 {
		m.downSince = m.now()
		m.measuring.Store(true)
	}
}

func (m *maintenance) endWindow() {
	if m.downSince != 0 && m.ctx.Err() == nil {
		m.history.Healthy(m.downSince, m.redundant)
		m.rec.saw(stallsMeasured)
		m.measuring.Store(false)
	}
	m.downSince = 0
}

// destroy takes a node down, and empties its disk. It returns nil if the metadata might not survive that.
func (m *maintenance) destroy(n *node) (release func()) {
	if n.gone.Load() || !m.history.DamageMetadata(n.name, model.Lost, true) {
		return nil
	}
	return m.takeDown(func() func() {
		defer n.wipe()
		return n.kill()
	}, 2*time.Second) // all nodes have noticed by then, so a later report is about the replacement
}

// phaseOver is closed at the end of the phase in which the step runs.
func (m *maintenance) phaseOver() <-chan struct{} {
	if m.Stays {
		return m.livenessOver
	}
	return m.troubleOver
}

// awaitReport repeats a question until it returns nil. It gives up at errNothingToDo, and when the step's phase is over.
func (m *maintenance) awaitReport(what string, ask func(context.Context) error) bool {
	for began := m.now(); ; {
		ctx, cancel := context.WithTimeout(m.ctx, patience)
		err := ask(ctx)
		if cancel(); err == nil {
			m.log("operator", "goes on %s", what)
			return true
		}
		pause := max(reportEvery, (m.now()-began)/10)
		if errors.Is(err, errNothingToDo) || m.now()-began > reportLimit || !m.sleepUntil(m.phaseOver(), pause) {
			m.log("operator", "cannot go on %s: %v", what, err)
			return false
		}
	}
}

// awaitInSync asks any node that runs, once the given one does.
func (m *maintenance) awaitInSync(returned *node, source string) bool {
	return m.awaitReport(source, func(ctx context.Context) error {
		nodes := m.reachable()
		if !slices.Contains(nodes, returned) {
			return errors.New(returned.name + " is not up")
		}
		via, ask := pick(m.rng, nodes...), m.askHealth
		if source == byInSyncList {
			ask = m.askInSyncList
		}
		err := ask(ctx, via)
		if err == nil && source == byInSyncList && m.destroys {
			err = m.askCoordinators(ctx, via)
		}
		m.debug("operator", "%s reports: %v", via.name, err)
		return err
	})
}

// askHealth returns nil if "whippet cluster health" would succeed.
func (w *world) askHealth(ctx context.Context, via *node) error {
	c := w.newClient(via)
	defer w.closeClient(c)
	return connected(c, func(ctx context.Context, c *client.Client) error {
		info, err := c.ClusterInfo(ctx, wire.GetClusterInfo{Health: true})
		if err == nil && !w.checkVerdict(info) {
			err = fmt.Errorf("unhealthy: %+v", *info.Health)
		}
		return err
	})(ctx)
}

// askCoordinators returns nil if the health check names no coordinator as offline or under-replicated. Kafka's Metadata omits them.
func (w *world) askCoordinators(ctx context.Context, via *node) error {
	c := w.newClient(via)
	defer w.closeClient(c)
	return connected(c, func(ctx context.Context, c *client.Client) error {
		info, err := c.ClusterInfo(ctx, wire.GetClusterInfo{Health: true})
		if err != nil {
			return err
		}
		for _, p := range slices.Concat(info.Health.Offline, info.Health.UnderReplicated) {
			if p.Topic == wire.CoordinatorTopic {
				return fmt.Errorf("coordinator %d is not in sync", p.Partition)
			}
		}
		return nil
	})(ctx)
}

// askInSyncList returns nil if Kafka's Metadata has all nodes and topics, and no under-replicated partition.
func (w *world) askInSyncList(ctx context.Context, via *node) error {
	c := w.newSeedClient(w.dialer(clientHost), via, kgo.WithContext(ctx))
	defer c.Close()
	meta, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, c.SeedBrokers()[0])
	if err != nil {
		return err
	}
	if len(meta.Brokers) < len(w.members()) || len(meta.Topics) < len(w.topics) {
		return fmt.Errorf("only %d brokers and %d topics", len(meta.Brokers), len(meta.Topics))
	}
	for _, t := range meta.Topics {
		for _, p := range t.Partitions {
			if p.Leader < 0 || len(p.ISR) < len(p.Replicas) {
				return fmt.Errorf("%s/%d has the leader %d, and %d of %d are in sync", *t.Topic, p.Partition, p.Leader, p.ISR, p.Replicas)
			}
		}
	}
	return nil
}

// roll services one node after the other, beginning with the target. service returns nil, or the function that starts the node again.
func (m *maintenance) roll(service func(*node) (release func())) bool {
	source, done := pick(m.rng, byHealth, byInSyncList), 0
	nodes := append([]*node{m.node}, without(m.members(), m.node)...)
	for inSync := m.awaitInSync(m.node, source); inSync && done < min(len(nodes), maintainedNodes); done++ {
		n := nodes[done]
		release := service(n)
		if release == nil {
			break
		}
		started, opened := m.now(), n.openLogsSlowly(pick(m.rng, time.Millisecond, 6*time.Second))
		release()
		inSync = m.awaitInSync(n, source)
		if opened(); inSync && !n.hasDiskFault() {
			m.history.Repaired(n.name, started)
		}
	}
	if done > 1 {
		m.saw(source)
	}
	return done > 0
}

// openLogsSlowly makes each replica take a while to start, as one with a large log does.
func (n *node) openLogsSlowly(most time.Duration) (remove func()) {
	opened := map[string]bool{}
	return n.addDiskFault(func(op vfs.Op) (time.Duration, error) {
		if op.Kind != vfs.OpList || path.Base(path.Dir(op.Name)) != "partitions" || opened[op.Name] {
			return 0, nil
		}
		opened[op.Name] = true
		return upTo(n.rng, most), nil
	})
}

func restartWhenInSync(m *maintenance) bool {
	return m.roll(func(n *node) func() { return m.takeDown(n.stop, pick(m.rng, 0, upTo(m.rng, time.Second))) })
}

func replaceWhenInSync(m *maintenance) bool {
	m.destroys = true
	return m.roll(m.destroy)
}

// destroyWhenMoved waits as "whippet partition move" does. Then it destroys the source, whose copy no longer counts, or one of at least
// three replicas.
func destroyWhenMoved(m *maintenance) bool {
	t, p := m.topic, m.topic.partition(m.partition)
	replicas := m.view.Load().placements[p].Replicas
	spare := slices.DeleteFunc(m.members(), func(n *node) bool { return slices.Contains(replicas, n.name) })
	if !slices.Contains(replicas, m.node.name) || len(spare) == 0 {
		return false
	}
	from, to, former, c := m.node, pick(m.rng, spare...), m.node.replicaDirs(), m.newClient(m.reachable()...)
	defer m.closeClient(c)
	m.log("operator", "move from %s to %s", from.name, to.name)
	if m.call(m.ctx, "operator", "move", connected(c, func(ctx context.Context, c *client.Client) error {
		return c.MoveReplica(ctx, t.stream, t.name, p.ID, from.name, to.name)
	})) != nil || !m.awaitReport("after the move", func(ctx context.Context) error {
		placed, err := c.TopicPlacement(ctx, t.stream, t.name)
		if err != nil || int(p.ID) >= len(placed.Partitions) {
			return errors.Join(err, errors.New("no placement"))
		}
		now := placed.Partitions[p.ID]
		if replicas = now.Replicas; slices.Contains(now.Adding, to.name) {
			return errors.New("it is in progress")
		} else if !slices.Contains(replicas, to.name) || slices.Contains(replicas, from.name) {
			return errNothingToDo // another step has changed the target
		}
		return nil
	}) {
		return false
	}
	victim := from
	if other := m.member(pick(m.rng, replicas...)); other != nil && len(replicas) >= 3 && oneIn(m.rng, 2) {
		victim = other
	}
	for dir, held := range former {
		if held == p && victim == from {
			from.superseded.Store(dir, true)
		}
	}
	return m.replace(victim)
}

// replace destroys a node, and starts it with its empty disk.
func (m *maintenance) replace(n *node) bool {
	release := m.destroy(n)
	if release != nil {
		release()
	}
	return release != nil
}

// destroyWhenReplicated gives a topic with one replica a second one on a distant node, and then destroys the first. The model raises a
// factor only in a cluster without other faults, so it must be the only step.
func destroyWhenReplicated(m *maintenance) bool {
	changes, alone := m.runsAlone()
	if !alone || !m.view.Load().recovered {
		return false
	}
	c := m.newClient(m.reachable()...)
	defer m.closeClient(c)
	m.redundant = slices.DeleteFunc(m.redundant, func(p model.Partition) bool { return p.Topic == m.topic.name })
	var first *node
	if !m.reachFactor(c, 1, func(p wire.PartitionPlacement) { first = m.member(p.Replicas[0]) }) || first == nil {
		return false
	}
	replicated := m.reachFactor(c, 2, func(p wire.PartitionPlacement) {
		for _, name := range p.Adding {
			if n := m.member(name); n != nil {
				m.net.SlowDown(first.host, n.host, 300*time.Millisecond)
			}
		}
	})
	for _, n := range m.members() {
		m.net.SlowDown(first.host, n.host, 0)
	}
	if now, _ := m.runsAlone(); !replicated || now != changes {
		return false
	}
	m.history.Recovered(map[string]int{m.topic.name: 2})
	return m.replace(first)
}

// reachFactor sets the topic's replication factor, and waits for the moves. seen gets each reported placement of the step's partition.
func (m *maintenance) reachFactor(c *client.Client, factor int, seen func(wire.PartitionPlacement)) bool {
	return m.setFactor(factor) && m.awaitReport("after the moves", connected(c, func(ctx context.Context, c *client.Client) error {
		placed, err := c.TopicPlacement(ctx, m.topic.stream, m.topic.name)
		if err != nil {
			return err
		}
		for _, p := range placed.Partitions {
			if p.ID == m.partition {
				seen(p)
			}
			if len(p.Replicas) != factor || len(p.Adding)+len(p.Removing) > 0 {
				err = fmt.Errorf("a partition has the placement %+v", p)
			}
		}
		return err
	}))
}

// destroyWhenRemoved waits as "whippet cluster remove-node" does. The loss of the node then counts as no damage.
func destroyWhenRemoved(m *maintenance) bool {
	n, c := m.node, m.newClient(m.reachable()...)
	defer m.closeClient(c)
	if !m.beginRemoval() {
		return false
	}
	m.log("operator", "remove %s", n.name)
	if err := m.call(m.ctx, "operator", "remove-node", connected(c, func(ctx context.Context, c *client.Client) error {
		return c.RemoveNode(ctx, wire.RemoveNode{Name: n.name})
	})); err != nil {
		n.leaving.Store(mayHaveApplied(err))
		return false
	}
	if !m.awaitReport("after the removal", func(ctx context.Context) error {
		placement, err := c.Placement(ctx)
		if err == nil && slices.ContainsFunc(placement.Nodes, func(listed wire.NodePlacement) bool { return listed.Name == n.name }) {
			err = errors.New("it is in progress")
		}
		return err
	}) {
		return false
	}
	n.gone.Store(true)
	m.takeDown(n.kill, 0)()
	return true
}
