package simulation

import (
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/wire"
)

// copyMetadataAdvice matches the log line that asks for the metadata of a node without a vote to be copied to a voter.
var copyMetadataAdvice = regexp.MustCompile(`replace the directory "metadata" of (\w+) by a copy of (\w+)'s`)

// Parts of the errors with which a node exits, and of a finding, that recommend an empty data directory.
const (
	replacementAdvice   = "replace the node"
	secondClusterAdvice = "belongs to an earlier cluster"
	divergedProblem     = "records that its leader has lost"
)

// applyRemedies is one round of the operator of a cluster that does not recover. The operator chooses by what a person sees: the health
// check, the nodes' logs, and the output of commands. The model only judges each choice, in the functions of justification.go.
func (w *world) applyRemedies() {
	report := w.health()
	advice := w.advice.Swap(nil)
	if advice != nil && !report.knowsController() {
		w.justifyMetadataCopy((*advice)[0])
		w.copyMetadata(w.member((*advice)[2]), w.member((*advice)[1]))
		return
	}
	if slices.ContainsFunc(w.members(), (*node).lacksKey) && w.restoreKeys() {
		return
	}
	if w.replaceFailingNode() || !report.knowsController() {
		return
	}
	if w.recoverLastCopies(report) || w.replaceDivergedNode(report) {
		return
	}
	w.checkObstacles()
	if w.ctx.Err() != nil || w.recoverStoppedCoordinators() || w.recoverLostPartitions() || w.trimLostAborts() {
		return
	}
	for name, placed := range w.view.Load().nodes {
		if placed.Obstacle != "" {
			w.abandonRemoval(name)
		}
	}
}

// replaceFailingNode empties the disk of a node whose last exit has recommended that. It reports whether there was one.
func (w *world) replaceFailingNode() bool {
	for _, n := range w.members() {
		exit := fmt.Sprint(n.failure())
		if !strings.Contains(exit, replacementAdvice) && !strings.Contains(exit, secondClusterAdvice) {
			continue
		}
		w.justifyReplacement(n, exit)
		w.rec.saw(nodeReplaced)
		release := n.kill()
		n.wipe()
		release()
		return true
	}
	return false
}

// replaceDivergedNode follows the advice for a replica that has records which its leader has lost. It reports whether there was one.
func (w *world) replaceDivergedNode(report healthReport) bool {
	for _, f := range report.findings {
		n := w.member(f.Node)
		if n == nil || !f.isProblem(divergedProblem) {
			continue
		}
		w.justifyDivergence(f)
		w.rec.saw(nodeReplaced)
		release := n.stop()
		n.wipe()
		release()
		return true
	}
	return false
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
