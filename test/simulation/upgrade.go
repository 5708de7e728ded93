package simulation

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/node/machine"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/olddir"
	"github.com/whippetmq/whippet/test/simulation/model"
	"github.com/whippetmq/whippet/wire"
)

const (
	upgradeRow = "upgrade"
	// raiseLimit is how long after the last restart all nodes must have the new version.
	raiseLimit = 15 * time.Second
)

// runUpgrade precedes the steps, because many invariants hold only in the newest version. Their faults then meet logs of both versions.
func (w *world) runUpgrade() { w.newStep(Step{Row: upgradeRow}).execute(nil) }

// upgrade restarts the nodes in turn, each with the newest cluster version. The cluster must keep its version until the last one. From
// then on, all its topics are durable.
func upgrade(s *step) bool {
	old, nodes := s.currentSettings().version, s.members()
	if old == 0 || len(nodes) == 1 { // a standalone node raises its version when it starts
		return false
	}
	s.rng.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	if oneIn(s.rng, 3) {
		s.saw("rolled back")
		s.install(nodes[len(nodes)-1], true)
		s.install(nodes[len(nodes)-1], false)
	}
	for _, n := range nodes {
		s.expectVersion(n, old)
		s.install(n, true)
	}
	s.changeSettings(func(c *clusterSettings) { c.version = 0 })
	if oneIn(s.rng, 2) { // at about the time when the leader raises the version
		s.install(pick(s.rng, nodes...), true)
	}
	for _, n := range nodes {
		s.expectVersion(n, metadata.Newest)
	}
	for _, name := range s.cachedBeforeUpgrade() {
		s.history.FlushWrites(name)()
	}
	if oneIn(s.rng, 2) {
		s.saw(thenABlackout)
		s.cutPower(nodes)()
		s.awaitNodes(nodes...)
	}
	return true
}

// install restarts a node with the newest release or the previous one. The power may fail before that start, or at one of its steps.
func (s *step) install(n *node, newest bool) {
	release := pick(s.rng, n.stop, n.kill)()
	n.upgraded.Store(newest)
	if !oneIn(s.rng, len(s.members())) {
		release()
		s.awaitNodes(n)
		return
	}
	if oneIn(s.rng, 3) {
		s.cutPower(s.powerCircuit(n))()
		release()
	} else {
		reached, remove := n.notifyAtChange(1 + s.rng.IntN(pick(s.rng, 20, 200)))
		release()
		s.sleepUntil(reached, time.Second)
		remove()
		s.cutPower(s.powerCircuit(n))()
	}
	s.awaitNodes(s.members()...)
}

func (s *step) awaitNodes(nodes ...*node) {
	for _, n := range nodes {
		why := s.awaitReady(n, time.Minute)
		if why != "" {
			s.fail(model.ActionsEnd, "during the upgrade, %s", why)
		}
	}
}

// notifyAtChange closes a channel before the nth change to the node's disk, and delays that change if the runtime permits it.
func (n *node) notifyAtChange(nth int) (reached <-chan struct{}, remove func()) {
	c := make(chan struct{})
	return c, n.addDiskFault(func(op vfs.Op) (time.Duration, error) {
		if !op.Kind.Changes() {
			return 0, nil
		}
		nth--
		if nth == 0 {
			close(c)
		}
		if nth <= 0 && replayable {
			return time.Millisecond, nil
		}
		return 0, nil
	})
}

// cachesByDefault reports whether a cluster version is that of release 0.7.0 or an earlier one. 0 is the newest.
func cachesByDefault(version uint16) bool {
	return version != 0 && version < metadata.DurableTopics.Version()
}

// cachedBeforeUpgrade returns the model's topics that only the plan's upgrade makes durable.
func (w *world) cachedBeforeUpgrade() []string {
	if !cachesByDefault(w.plan.Cluster.Version) {
		return nil
	}
	names := []string{model.Coordinators.Topic}
	for _, t := range w.allTopics() {
		if !t.Persisted {
			names = append(names, t.name)
		}
	}
	return names
}

// imitateOldRelease makes a process that offers the version of 0.7.0 cache the writes of coordinators, and of topics that are not
// persisted. It does so again and again, because the node follows its catalog whenever a replica starts or changes.
func (p *process) imitateOldRelease(ctx context.Context, m *machine.Machine) {
	p.old = cachesByDefault(m.Version)
	if !p.old {
		return
	}
	m.Extend = func(parts machine.Parts) {
		p.node.w.processes.Go(func() {
			for sleep(ctx, 100*time.Millisecond) {
				cacheByDefault(parts)
			}
		})
	}
}

func cacheByDefault(parts machine.Parts) {
	cat := parts.Machine.Catalog()
	cached := slices.Clone(cat.Coordinators())
	for t, mp := range cat.Partitions() {
		if t.Config.Durability != wire.DurabilityPersisted {
			cached = append(cached, mp)
		}
	}
	for _, mp := range cached {
		g := parts.Host.Group(mp.Group())
		if g != nil {
			g.SetPersisted(false)
		}
	}
}

// leaveOldDirectory runs when a process has ended. It requires node.mu.
func (p *process) leaveOldDirectory() {
	if !p.old {
		return
	}
	err := olddir.Rewrite(p.node.disk, dataDir)
	if err != nil {
		p.node.w.fail(model.NoPanic, "the directory of %s cannot be given its old form: %v", p.node.name, err)
	}
}

func (w *world) expectVersion(n *node, want uint16) {
	c := w.newClient(n)
	defer w.closeClient(c)
	check := connected(c, func(ctx context.Context, c *client.Client) error {
		exported, err := c.ExportCatalog(ctx)
		if err != nil {
			return err
		}
		cat, err := metadata.ReadBackup(exported)
		if err == nil && cat.Version() != want {
			return fmt.Errorf("it has version %d", cat.Version())
		}
		return err
	})
	if why := w.await(raiseLimit, func() string {
		if err := w.call(w.ctx, "operator", "read the cluster version", check); err != nil {
			return err.Error()
		}
		return ""
	}); why != "" {
		w.fail(model.ActionsEnd, "%s does not report cluster version %d: %s", n.name, want, why)
	}
}
