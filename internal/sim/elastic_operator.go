package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/controller"
	"github.com/whippetmq/whippet/internal/metadata"
	"github.com/whippetmq/whippet/wire"
)

// operate has an operator change the cluster again and again, through any node and whatever its catalog is.
func (e *elastic) operate() {
	c, w := e.c, e.c.w
	w.after(w.between(0, 1200*time.Millisecond), func() {
		if c.calm {
			return
		}
		defer e.operate()
		n := c.nodes[w.rng.IntN(len(c.nodes))]
		if present := c.present(); n.absent {
			n = present[w.rng.IntN(len(present))]
		}
		if !n.up() || n.paused || n.proposing || !n.meta.Catalog().NodeTable().Seeded() {
			return
		}
		actions := [...]func(*node) (controller.Command, string){e.add, e.add, e.drain, e.bury, e.move, e.move, e.move, e.cancel, e.cancel}
		if command, what := actions[w.rng.IntN(len(actions))](n); command.Body != nil {
			w.say("operator", "%s", what)
			n.propose(command, func() {})
		}
	})
}

// Each action returns a command and its description. The command has no body if the action is refused or makes no sense.

func (e *elastic) add(*node) (controller.Command, string) {
	// A proposal may commit late, so the limit counts those that were ever made.
	if table := e.catalog.NodeTable(); len(table.Metadata.Holders())+e.joins-e.added >= elasticNodes {
		return controller.Command{}, ""
	}
	e.joins++
	add := metadata.AddNode{Directory: wire.U128{Lo: uint64(e.joins), Hi: 1}, Name: fmt.Sprint("joiner", e.joins)}
	return controller.Command{Operation: metadata.OpAddNode, Body: add.Append(nil)}, "adds " + add.Name
}

// anyMember returns a random node of the table.
func (e *elastic) anyMember(cat *metadata.Catalog) metadata.Node {
	nodes := cat.NodeTable().Nodes
	return nodes[e.c.w.rng.IntN(len(nodes))]
}

// spareNode reports whether a node may leave. In a redundant run three stay, also if a late proposal commits.
func (e *elastic) spareNode(id uint8) bool {
	if !e.redundant {
		return true
	}
	staying := slices.DeleteFunc(e.catalog.NodeTable().Active(), func(other uint8) bool { return other == id || e.c.nodes[other].leaving })
	return len(staying) >= 3
}

func (e *elastic) drain(via *node) (controller.Command, string) {
	cat := via.meta.Catalog()
	member := e.anyMember(cat)
	n := e.c.nodes[member.ID]
	if n.absent || n.joined != member.Joined || !e.spareNode(member.ID) {
		return controller.Command{}, ""
	}
	if member.State == metadata.NodeDraining {
		command, _ := controller.UndoRemoveNode(cat, member.Name)
		return command, fmt.Sprintf("returns %v to service", n)
	}
	command, err := controller.RemoveNode(cat, via.view(), member.Name, controller.RemoveOptions{})
	n.leaving = n.leaving || err == nil
	return command, fmt.Sprintf("removes %v", n)
}

// bury has a node die for good. The operator notices, and removes it.
func (e *elastic) bury(*node) (controller.Command, string) {
	n := e.c.nodes[e.anyMember(e.catalog).ID]
	if n.absent || !n.mayLose() || !e.spareNode(n.replicaID()) {
		return controller.Command{}, ""
	}
	n.say("is gone for good")
	n.died("and never returns")
	n.absent, n.lost, n.leaving = true, true, true
	e.c.faults++
	e.declareDead(n.replicaID(), n.joined)
	return controller.Command{}, ""
}

// declareDead repeats `remove-node --dead` until the node is removed.
func (e *elastic) declareDead(id uint8, joined uint64) {
	w := e.c.w
	w.after(w.between(0, time.Second), func() {
		member := e.catalog.NodeTable().Node(id)
		if member == nil || member.Joined != joined {
			return
		}
		e.declareDead(id, joined)
		if via := e.c.nodes[w.rng.IntN(len(e.c.nodes))]; !member.Dead && via.up() && !via.paused && !via.proposing {
			if command, err := controller.RemoveNode(via.meta.Catalog(), via.view(), member.Name, controller.RemoveOptions{Dead: true}); err == nil {
				w.say("operator", "declares node %d dead", id+1)
				via.propose(command, func() {})
			}
		}
	})
}

// anyGroup returns a random partition, or with moving one that is being moved.
func (e *elastic) anyGroup(cat *metadata.Catalog, moving bool) (ref metadata.GroupRef, mp metadata.Partition, ok bool) {
	seen := 0
	for r, p := range cat.Assignments() {
		if p.Moving() == moving {
			if seen++; e.c.w.chance(seen) {
				ref, mp = r, p
			}
		}
	}
	return ref, mp, seen > 0
}

func (e *elastic) move(via *node) (controller.Command, string) {
	cat := via.meta.Catalog()
	ref, mp, ok := e.anyGroup(cat, false)
	if !ok {
		return controller.Command{}, ""
	}
	from, to := cat.NodeTable().Node(mp.Members[e.c.w.rng.IntN(len(mp.Members))]), e.anyMember(cat)
	command, _ := controller.StartMove(cat, via.view(), ref, from.Name, to.Name)
	return command, fmt.Sprintf("moves group %s from node %d to node %d", ref.Group(), from.ID+1, to.ID+1)
}

func (e *elastic) cancel(via *node) (controller.Command, string) {
	ref, _, ok := e.anyGroup(via.meta.Catalog(), true)
	if !ok {
		return controller.Command{}, ""
	}
	command, _ := controller.CancelMove(via.meta.Catalog(), ref)
	return command, fmt.Sprintf("cancels the move of group %s", ref.Group())
}

// changeFactor has an admin set the replication factor of a topic. It is refused if there are too few nodes.
func (a *admin) changeFactor(t *topic) {
	factor := uint32(1 + a.c.w.rng.IntN(3))
	if a.c.elastic.redundant {
		factor = 3
	}
	a.c.w.say(a.stream, "sets the replication factor of %s to %d", t.name, factor)
	a.session.do(&wire.UpdateTopic{
		Stream: wire.Name(a.stream), Topic: wire.Name(t.name), Name: t.name,
		Options: wire.Options{}.Set(metadata.OptReplicationFactor, wire.Uint32Value(factor)),
	}, func(answer) { a.rest() })
}
