package simulation

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/nodedir"
	"github.com/whippetmq/whippet/test/simulation/model"
)

const (
	// instanceFile has the node.instance with which a node last served.
	instanceFile = dataDir + "/instance"

	afterDrain, afterDeath, sameInstance = "after a drain", "after its removal as dead", "first as the same instance"
	nodeRejoined                         = "node: it joined again after its removal"
)

var redeploymentRow = row{
	name: "redeploy removed node", moves: true, damages: true, needs: threeNodes, run: redeployRemovedNode,
	sometimes: []string{afterDrain, afterDeath, sameInstance},
}

// addRedeployment has its own random numbers, so that it leaves the rest of a seed's plan as it is.
func addRedeployment(p *Plan) {
	rng := rand.New(rand.NewPCG(p.Seed, 0x72656a6f696e))
	if threeNodes(p.Cluster) && oneIn(rng, 6) {
		s := generateStep(rng, p, redeploymentRow, nil)
		s.At /= 40 // few removals succeed amid the other faults, which the rejoin still meets
		p.Steps = append(p.Steps, s)
	}
}

// redeployRemovedNode gives a member a node.instance, removes it, and starts it again on its old disk. The recovery then requires it to be
// a ready member.
func redeployRemovedNode(s *step) bool {
	n := s.node
	if n.leaving.Load() {
		return false
	}
	s.changeSettings(func(c *clusterSettings) { c.reshaped = true }) // node.instance needs cluster.join
	n.redeploy()
	s.awaitReady(n, 5*time.Second)
	how := pick(s.rng, afterDrain, afterDeath)
	remove := beginDrain
	if how == afterDeath {
		remove = removeDeadNode
	}
	if !remove(s) || !s.awaitDeparture(n) {
		return false
	}
	s.saw(how)
	for dir := range n.replicaDirs() {
		n.superseded.Store(dir, true)
	}
	n.evicted.Store(true)
	n.rejoining.Store(true)
	n.gone.Store(false)
	if oneIn(s.rng, 2) {
		s.saw(sameInstance)
		n.start()
		sleep(s.ctx, 3*restartDelay)
	}
	n.redeploy()
	return true
}

func (w *world) awaitDeparture(n *node) bool {
	problem := w.awaitView(10*time.Second, func(v *view) string {
		_, listed := v.nodes[n.name]
		if listed || !n.gone.Load() {
			return n.name + " has not left"
		}
		return ""
	})
	return problem == ""
}

// redeploy restarts the node with a new node.instance.
func (n *node) redeploy() {
	release := n.stop()
	n.w.log(n.name, "becomes instance %d", n.instance.Add(1))
	release()
}

// instanceName returns "" if the node has no node.instance.
func (n *node) instanceName() string {
	number := n.instance.Load()
	if number == 0 {
		return ""
	}
	return fmt.Sprint("instance-", number)
}

// mayWipe reports whether a start with this node.instance may delete the node's data. It requires n.mu.
func (n *node) mayWipe(instance string) bool {
	served, _ := vfs.ReadFile(n.disk, instanceFile, 1<<10) // without the file, any instance is new
	return instance != "" && n.leaving.Load() && string(served) != instance
}

// watchWipe runs before a file operation.
func (p *process) watchWipe(op vfs.Op) {
	if op.Kind == vfs.OpRemove && op.Name == dataDir+"/"+nodedir.MetaName && !p.mayWipe {
		p.node.w.fail(model.LastCopy, "%s empties its data directory, but is not a new instance of a removed node", p.node.name)
	}
}

// confirmRejoins requires that the cluster has recovered. All its nodes are then ready members.
func (w *world) confirmRejoins() {
	for _, n := range w.members() {
		if n.rejoining.Swap(false) {
			w.rec.saw(nodeRejoined)
			n.evicted.Store(false)
			n.leaving.Store(false)
		}
	}
}
