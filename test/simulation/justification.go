package simulation

import (
	"slices"
	"strings"

	"github.com/whippetmq/whippet/test/simulation/model"
)

// justify fails the run if advice that can lose records has no cause in the model.
func (w *world) justify(justified bool, advice any) {
	if !justified {
		w.fail(model.AdviceWorks, "no fault justifies this advice, which can lose records: %v", advice)
	}
}

func (w *world) justifyMetadataCopy(advice string) { w.justify(w.learnerMayBeAhead(), advice) }

// learnerMayBeAhead reports whether a recovery election of the metadata can find entries that only a node without a vote has. With two
// voters, one damaged copy is enough: the leader may have sent the learner entries that the other voter never got.
func (w *world) learnerMayBeAhead() bool {
	damaged := func(n *node) bool { return w.history.Damaged(n.name, model.Metadata) != 0 }
	return !w.history.Intact(model.Metadata.Topic) || w.history.Factor(model.Metadata.Topic) == 2 && slices.ContainsFunc(w.members(), damaged)
}

// justifyReplacement takes the error with which the node exits.
func (w *world) justifyReplacement(n *node, exit string) {
	damage := w.history.Damaged(n.name, model.Metadata)
	w.justify(damage == model.Corrupt || damage == model.Lost && strings.Contains(exit, secondClusterAdvice), n.name+" exits: "+exit)
}

func (w *world) justifyDivergence(f finding) {
	named, found := f.partition()
	if !found {
		w.justify(w.learnerMayBeAhead(), f)
		return
	}
	p, known := w.modelPartition(named)
	w.justify(!known || w.history.MayHaveLostFlushed(p, 0), f)
}

// justifyRecovery requires that the group may fail. A group that has lost some entries may also need a recovery because of a move.
func (w *world) justifyRecovery(f finding, p model.Partition) {
	stoppedByMove := f.isProblem(lastCopyProblem) || p == model.Coordinators && w.movesCoordinator(*f.Partition)
	w.justify(w.history.MayFail(p) || stoppedByMove && !w.history.Intact(p.Topic), f)
}

func (w *world) movesCoordinator(id uint32) bool {
	for _, m := range w.view.Load().moves {
		if m.Kind == "coordinator" && m.Partition == id {
			return true
		}
	}
	return false
}
