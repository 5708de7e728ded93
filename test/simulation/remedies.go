package simulation

import (
	"context"
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/test/simulation/model"
	"github.com/whippetmq/whippet/wire"
)

// copyMetadataAdvice matches the log line that asks for the metadata of a node without a vote to be copied to a voter.
var copyMetadataAdvice = regexp.MustCompile(`replace the directory "metadata" of (\w+) by a copy of (\w+)'s`)

// applyRemedies does what the manual tells the operator of a cluster that does not recover. Each remedy needs a cause that the model
// confirms, or an obstacle that the cluster names, so that it hides no bug.
func (w *world) applyRemedies() {
	if advice := w.advice.Swap(nil); advice != nil && w.learnerMayBeAhead() && !w.hasMetadataLeader() {
		w.copyMetadata(w.member((*advice)[2]), w.member((*advice)[1]))
		return
	}
	if slices.ContainsFunc(w.members(), (*node).lacksKey) && w.restoreKeys() {
		return
	}
	for _, n := range w.members() {
		unfit := n.failure() != nil || w.view.Load().conditions[n.name] == "metadata fenced"
		secondCluster := strings.Contains(fmt.Sprint(n.failure()), "belongs to an earlier cluster")
		if damage := w.history.Damaged(n.name, model.Metadata); unfit && damage == model.Corrupt || secondCluster && damage == model.Lost {
			w.rec.saw(nodeReplaced)
			release := n.kill()
			n.wipe()
			release()
			return
		}
	}
	if !w.hasMetadataLeader() {
		return
	}
	if w.recoverLastCopies() || w.replaceDivergedNode() {
		return
	}
	if w.checkObstacles(); w.ctx.Err() != nil || w.recoverCoordinators() || w.replaceLostPartitions() || w.replaceLostCoordinators() {
		return
	}
	if w.recoverOfflineCoordinators() {
		return
	}
	for name, placed := range w.view.Load().nodes {
		if placed.Obstacle != "" {
			w.abandonRemoval(name)
		}
	}
}

// recoverLastCopies follows the advice of the health check for the groups whose election has stopped for a replica without a vote. It
// reports whether it has recovered any.
func (w *world) recoverLastCopies() (recovered bool) {
	var stopped []wire.NamedPartition
	for _, f := range w.health().Findings {
		if f.Partition != nil && strings.Contains(f.Problem, "may have the last copy") && !slices.Contains(stopped, *f.Partition) {
			stopped = append(stopped, *f.Partition)
		}
	}
	for _, named := range stopped {
		recovered = w.recoverLastCopy(named) || recovered
	}
	return recovered
}

func (w *world) recoverLastCopy(named wire.NamedPartition) bool {
	if named.Topic == wire.CoordinatorTopic {
		return !w.history.Intact(model.Coordinators.Topic) && w.recoverCoordinator(named.Partition)
	}
	for p := range w.view.Load().placements {
		t := w.topic(p.Topic)
		if t != nil && t.kafkaName() == named.Topic && p.ID == named.Partition && !w.history.Intact(p.Topic) {
			_, recovered := w.recoverFromLog(p)
			return recovered
		}
	}
	return false
}

// replaceDivergedNode follows the advice of the health check for a replica that has records which its leader has lost. It reports whether
// it has replaced a node.
func (w *world) replaceDivergedNode() bool {
	for _, f := range w.health().Findings {
		n := w.member(f.Node)
		if n == nil || !strings.Contains(f.Problem, "records that its leader has lost") || !w.mayHaveLostFlushed(f.Partition) {
			continue
		}
		w.rec.saw(nodeReplaced)
		release := n.stop()
		n.wipe()
		release()
		return true
	}
	return false
}

// mayHaveLostFlushed asks the model about a group that the health check names. nil is the metadata.
func (w *world) mayHaveLostFlushed(named *wire.NamedPartition) bool {
	if named == nil {
		return w.learnerMayBeAhead()
	}
	if named.Topic == wire.CoordinatorTopic {
		return w.history.MayHaveLostFlushed(model.Coordinators, 0)
	}
	return slices.ContainsFunc(w.allTopics(), func(t *topic) bool {
		return t.kafkaName() == named.Topic && w.history.MayHaveLostFlushed(t.partition(named.Partition), 0)
	})
}

// health returns an empty report if the health check fails.
func (w *world) health() (report wire.ClusterHealth) {
	_ = w.operate("check the health", func(ctx context.Context, c *client.Client) error { // the next round repeats it
		info, err := c.ClusterInfo(ctx, wire.GetClusterInfo{Health: true})
		if err == nil {
			report = *info.Health
		}
		return err
	})
	return report
}

// learnerMayBeAhead reports whether a recovery election of the metadata can find entries that only a node without a vote has. With two
// voters, one damaged copy is enough: the leader may have sent the learner entries that the other voter never got.
func (w *world) learnerMayBeAhead() bool {
	damaged := func(n *node) bool { return w.history.Damaged(n.name, model.Metadata) != 0 }
	return !w.history.Intact(model.Metadata.Topic) || w.history.Factor(model.Metadata.Topic) == 2 && slices.ContainsFunc(w.members(), damaged)
}

func (w *world) hasMetadataLeader() bool {
	v := w.view.Load()
	return v.leader != "" && v.at > w.now()-10*time.Second
}

func (w *world) copyMetadata(from, to *node) {
	if from == nil || to == nil {
		return
	}
	w.log("operator", "copy the metadata of %s to %s", from.name, to.name)
	defer from.stop()()
	defer to.stop()()
	const dir = dataDir + "/metadata"
	from.withDisk(func(source *vfs.Mem) {
		to.withDisk(func(target *vfs.Mem) {
			err := target.RemoveAll(dir)
			for _, file := range listFiles(source, dir) {
				content, readErr := vfs.ReadFile(source, file, 1<<30)
				err = errors.Join(err, readErr, target.MkdirAll(path.Dir(file)), vfs.ReplaceFile(target, file, content))
			}
			if flush(target); err != nil {
				w.log("operator", "the copy is incomplete: %v", err)
			}
		})
	})
}

// replaceLostPartitions replaces the partitions that the model allows to fail, and that do. It reports whether there were any.
func (w *world) replaceLostPartitions() (found bool) {
	c := w.newClient(w.reachable()...)
	defer w.closeClient(c)
	v := w.view.Load()
	for p, placed := range v.placements {
		if !w.history.MayFail(p) {
			continue
		}
		if w.readToEnd(c, "the operator", p) == nil && v.primaries[p] != "" && len(placed.Adding)+len(placed.Removing) == 0 {
			continue
		}
		found = true
		w.rec.saw(partitionLost)
		if w.salvage(c, p) {
			continue
		}
		// A partition that has a primary cannot be discarded, even if some of its messages are unreadable.
		if overlooked, err := w.overlookedCopy(p, placed.Replicas), w.discard(p); err == nil && overlooked != "" {
			w.fail(model.NoLoss, "%v had to be discarded, because a recovery does not offer the intact messages on %s", p, overlooked)
		} else if err != nil && !w.recreating.Swap(true) {
			t := w.topic(p.Topic)
			for id := range t.partitions.Load() {
				_ = w.readToEnd(c, "the operator", t.partition(id)) // the last chance to check them
			}
			w.recreate(t)
			w.recreating.Store(false)
			return true
		}
	}
	return found
}

// overlookedCopy returns a replica with intact messages that the plan of a recovery lacks, or "".
func (w *world) overlookedCopy(p model.Partition, replicas []string) string {
	holders := slices.DeleteFunc(w.reachable(), func(n *node) bool {
		return !slices.Contains(replicas, n.name) || len(n.intactOffsets(p)) == 0
	})
	if len(holders) == 0 || w.history.Resetting(p) {
		return ""
	}
	var plan *wire.PartitionRecovery
	_ = w.operate(fmt.Sprint("list the copies of ", p), func(ctx context.Context, c *client.Client) (err error) { // a refusal has them too
		plan, err = c.RecoverPartition(ctx, w.topic(p.Topic).stream, p.Topic, p.ID, client.RecoverOptions{Force: true, DryRun: true})
		return err
	})
	for _, n := range holders {
		if plan == nil || !slices.ContainsFunc(plan.Copies, func(c wire.PartitionCopy) bool { return c.Source == n.name && c.Next > 0 }) {
			return n.name
		}
	}
	return ""
}

// replaceLostCoordinators discards the coordinators whose moves find no leader, if most copies may be lost. It reports whether it has.
func (w *world) replaceLostCoordinators() (replaced bool) {
	for _, m := range w.view.Load().moves {
		if m.Kind != "coordinator" || !m.Stalled || m.Step != "await leader" || w.history.Intact(model.Coordinators.Topic) {
			continue
		}
		w.history.Reset(model.Coordinators)
		err := w.operate(fmt.Sprint("discard coordinator ", m.Partition), func(ctx context.Context, c *client.Client) error {
			return c.ForceDiscardPartition(ctx, "kafka", "__consumer_offsets", m.Partition)
		})
		replaced = replaced || err == nil
	}
	return replaced
}

// abandonRemoval undoes a removal that is blocked. A node that was declared dead is replaced by an empty one.
func (w *world) abandonRemoval(name string) {
	w.mu.Lock()
	nodes := w.nodes
	w.mu.Unlock()
	for _, n := range slices.Backward(nodes) { // a replacement has the name of an earlier node
		if n.name != name {
			continue
		}
		if n.gone.Load() {
			n.wipe()
			n.gone.Store(false)
			n.start()
		} else {
			_ = w.removeNode(wire.RemoveNode{Name: name, Undo: true}) // the next round repeats it
		}
		return
	}
}
