package simulation

import (
	"context"
	"fmt"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/test/simulation/model"
)

const (
	upgradeRow = "upgrade"
	// raiseLimit is how long after the last restart all nodes must have the new version.
	raiseLimit = 15 * time.Second
)

// runUpgrade precedes the steps, because many invariants hold only in the newest version. Their faults then meet logs of both versions.
func (w *world) runUpgrade() { w.newStep(Step{Row: upgradeRow}).execute(nil) }

// upgrade restarts the nodes in turn, each with the newest cluster version. The cluster must keep its version until the last one.
func upgrade(s *step) bool {
	old, nodes := s.currentSettings().version, s.members()
	if old == 0 || len(nodes) == 1 { // a standalone node raises its version when it starts
		return false
	}
	restart := func(n *node, version uint16) {
		s.changeSettings(func(c *clusterSettings) { c.version = version })
		pick(s.rng, n.stop, n.stop, n.kill)()()
		if why := s.awaitReady(n, time.Minute); why != "" {
			s.fail(model.ActionsEnd, "during the upgrade, %s", why)
		}
	}
	s.rng.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	if oneIn(s.rng, 3) {
		s.saw("rolled back")
		restart(nodes[len(nodes)-1], 0)
		restart(nodes[len(nodes)-1], old)
	}
	for _, n := range nodes {
		s.expectVersion(n, old)
		restart(n, 0)
	}
	if oneIn(s.rng, 2) { // at about the time when the leader raises the version
		restart(pick(s.rng, nodes...), 0)
	}
	for _, n := range nodes {
		s.expectVersion(n, metadata.Newest)
	}
	return true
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
