package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
)

// obstaclePause is the pause between two checks of the metadata's recovery. An obstacle is logged when two in a row find it.
const obstaclePause = 5 * time.Second

// RecoveryObstacle says what keeps the recovery election of the metadata from finishing, and what to do about it. It returns "" if this
// node holds no such election, or knows of no obstacle.
func (m *Membership) RecoveryObstacle() string {
	g, t := m.meta.Group, m.table.Load()
	if !g.Suspect() || g.Status().Leader != 0 {
		return ""
	}
	var missing, unexchanged []string
	for _, n := range m.mesh.roster.Load().all {
		switch node := NodeID(n.ReplicaID); {
		case n.Dead:
		case !m.mesh.Node(node).Responds():
			missing = append(missing, n.Name)
		case node != m.mesh.self && !m.knowsTableOf(node): // another node may relay its messages, but not an exchange
			unexchanged = append(unexchanged, n.Name)
		}
	}
	if len(missing) > 0 {
		return fmt.Sprintf("the recovery needs an answer from every node: start %s, with an empty data directory if its own is lost",
			strings.Join(missing, " and "))
	}
	if len(unexchanged) > 0 {
		return "the recovery needs a direct connection to every node: check the network to " + strings.Join(unexchanged, " and ")
	}
	if g.Mover().AllEmpty() {
		return `no node has a copy of the metadata: put back the files of a node's "metadata/damaged" directory, or restore a backup ` +
			"into a new cluster (see docs/operations/lost-quorum.md)"
	}
	learner := g.Mover().LearnerAhead()
	if learner == 0 || !t.Seeded() {
		return ""
	}
	voter := NodeID(t.Metadata.Members[0])
	if slices.Contains(t.Metadata.Members, m.local.Self.ID) {
		voter = m.mesh.self // it is suspect, so its own metadata is the least worth keeping
	}
	return fmt.Sprintf("%s has changes that all voters have lost, but cannot be elected: stop %[1]s and %[2]s, replace the directory "+
		`"metadata" of %[2]s by a copy of %[1]s's, and start both (see docs/operations/lost-quorum.md)`,
		m.mesh.Name(learner), m.mesh.Name(voter))
}

// logRecoveryObstacles runs until ctx ends.
func (m *Membership) logRecoveryObstacles(ctx context.Context) {
	tick := time.NewTicker(obstaclePause)
	defer tick.Stop()
	for previous, logged := "", ""; ; {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		obstacle := m.RecoveryObstacle()
		if obstacle == previous && obstacle != logged {
			if logged = obstacle; obstacle != "" {
				m.local.Logger.Error("the metadata cannot recover", "obstacle", obstacle)
			}
		}
		previous = obstacle
	}
}
