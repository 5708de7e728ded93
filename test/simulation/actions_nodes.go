package simulation

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/test/simulation/model"
	"github.com/whippetmq/whippet/wire"
)

func addNode(s *step) bool {
	standalone := false
	s.changeSettings(func(c *clusterSettings) { standalone, c.clustered, c.reshaped = !c.clustered, true, true })
	if standalone {
		s.node.stop()()
	}
	n := s.addNode(0)
	if n != nil {
		s.awaitReady(n, 5*time.Second)
	}
	return n != nil
}

// beginRemoval tells the model that the target may leave. It returns false if too little of the cluster would remain.
func (s *step) beginRemoval() bool {
	members := s.view.Load().nodes
	remaining := slices.DeleteFunc(s.members(), func(n *node) bool {
		return n == s.node || n.leaving.Load() || members[n.name].State != "active"
	})
	damaged := slices.ContainsFunc(remaining, func(n *node) bool { return s.history.Damaged(n.name, model.Metadata) != 0 })
	if len(remaining) == 0 || len(remaining) < 3 && damaged || s.node.leaving.Swap(true) {
		return false
	}
	topics := []string{model.Metadata.Topic, model.Coordinators.Topic}
	for _, t := range s.allTopics() {
		topics = append(topics, t.name)
	}
	if !s.limitFactor(len(remaining), topics...) {
		s.node.leaving.Store(false)
		return false
	}
	s.changeSettings(func(c *clusterSettings) { c.reshaped = true })
	return true
}

func (w *world) removeNode(req wire.RemoveNode) error {
	return w.operate(fmt.Sprintf("remove-node %+v", req), func(ctx context.Context, c *client.Client) error { return c.RemoveNode(ctx, req) })
}

func beginDrain(s *step) bool {
	if !s.beginRemoval() {
		return false
	}
	if err := s.removeNode(wire.RemoveNode{Name: s.node.name}); !mayHaveApplied(err) {
		if errors.Is(err, client.ErrRefused) {
			s.saw("refused")
		}
		s.node.leaving.Store(false)
		return false
	}
	return true
}

func drainNode(s *step) bool {
	if !beginDrain(s) {
		return false
	}
	sleep(s.ctx, upTo(s.rng, pick(s.rng, 50*time.Millisecond, 2*time.Second)))
	if oneIn(s.rng, 3) && s.removeNode(wire.RemoveNode{Name: s.node.name, Undo: true}) == nil {
		s.saw("undone")
		s.node.leaving.Store(false)
	}
	return true
}

// removeDeadNode kills a node and declares it dead. If the cluster refuses that, the operator gets the node running again.
func removeDeadNode(s *step) bool {
	n, discard := s.node, oneIn(s.rng, 3)
	if !s.history.DamageMetadata(n.name, model.Lost, true) || !s.beginRemoval() {
		return false
	}
	defer n.kill()()
	sleep(s.ctx, 2*time.Second+upTo(s.rng, 2*time.Second))
	for _, p := range partitionsOf(s.ownTopics()) {
		assigned := slices.Contains(n.copies(), p) || s.history.Damaged(n.name, p) != 0 // its directory may be missing
		if discard && assigned && s.history.Factor(p.Topic) == 1 {
			s.saw("discarding")
			s.history.Reset(p)
		}
	}
	err := s.removeNode(wire.RemoveNode{Name: n.name, Dead: true, Discard: discard})
	switch {
	case err == nil:
		n.damageAll(model.Lost)
		s.inflict(func() { n.gone.Store(true) })
	case mayHaveApplied(err):
		n.wipe() // it returns as a replacement or as a new node, whichever applies
	default:
		s.saw("refused")
		n.leaving.Store(false)
	}
	return err == nil
}

// replaceNode gives up a node that is not a founder, and starts an empty one with the same name at another address.
func replaceNode(s *step) bool {
	old := s.node
	if old.index < s.plan.Cluster.Founders || !old.running() || s.view.Load().nodes[old.name].State != "active" || old.leaving.Swap(true) {
		return false
	}
	s.changeSettings(func(c *clusterSettings) { c.reshaped = true })
	var successor *node
	if s.currentSettings().clustered && s.history.DamageMetadata(old.name, model.Lost, true) {
		successor = s.addSuccessor(old)
	}
	if successor == nil {
		old.leaving.Store(false)
		return false
	}
	s.log("operator", "replace %s at %s by a node at %s", old.name, old.host, successor.host)
	if oneIn(s.rng, 2) {
		s.saw("while it hangs")
		s.net.Freeze(old.host, old.hangs.Add(1) > 0)
		defer func() {
			old.kill()
			s.net.Freeze(old.host, old.hangs.Add(-1) > 0)
		}()
	} else {
		old.kill()
	}
	old.damageAll(model.Lost)
	s.inflict(func() {}) // the old node is no member any more
	successor.start()
	s.last()
	return true
}

// addSuccessor makes a new node a member in place of another one, or returns nil if there are too many.
func (w *world) addSuccessor(old *node) *node {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.nodes) == maxNodes {
		return nil
	}
	n := w.newNode(len(w.nodes))
	n.name, w.nodes = old.name, append(w.nodes, n)
	old.gone.Store(true)
	return n
}

func restartInTurn(s *step) bool {
	healthy, since := s.reachable(), s.now()
	for _, n := range s.members() {
		n.stop()()
		s.awaitReady(n, 3*time.Second)
		s.checkListedBrokers(n, healthy, since)
	}
	return true
}

func restartAll(s *step) bool {
	for _, n := range s.members() {
		defer n.stop()()
	}
	return true
}

// rotateKey follows the manual: add the new key everywhere, let it encrypt, and sometimes remove the old ones.
func rotateKey(s *step) bool {
	if !s.plan.Cluster.Encrypted || s.rotating.Swap(true) {
		return false
	}
	defer s.rotating.Store(false)
	key := encryptionKey(int(s.Seed))
	s.changeSettings(func(c *clusterSettings) { c.keys = append(slices.Clone(c.keys), key) })
	restartInTurn(s)
	s.changeSettings(func(c *clusterSettings) { c.keys = append([]string{key}, without(slices.Clone(c.keys), key)...) })
	if restartInTurn(s); !oneIn(s.rng, 4) {
		s.removeOldKeys()
	}
	return true
}

// removeOldKeys restarts the nodes with only the newest key, often before the old messages are gone. If a node then does not become
// ready, the operator puts the keys back.
func (s *step) removeOldKeys() {
	if oneIn(s.rng, 2) {
		for _, t := range s.topics {
			s.purge(t)
		}
		sleep(s.ctx, 2*time.Second)
	}
	s.changeSettings(func(c *clusterSettings) {
		c.keys, c.removedKeys = c.keys[:1:1], slices.Concat(c.removedKeys, c.keys[1:])
	})
	for _, n := range s.members() {
		if n.stop()(); s.awaitReady(n, 3*time.Second) != "" {
			if n.lacksKey() {
				s.saw("old key still needed")
			}
			s.restoreKeys()
			return
		}
	}
	s.saw("old key removed")
}

func (n *node) lacksKey() bool { return strings.Contains(fmt.Sprint(n.failure()), "encryption.key") }

// restoreKeys gives all nodes the keys that were removed, and reports whether there were any.
func (w *world) restoreKeys() (found bool) {
	w.changeSettings(func(c *clusterSettings) {
		found = len(c.removedKeys) > 0
		c.keys, c.removedKeys = slices.Concat(c.keys, c.removedKeys), nil
	})
	if found {
		w.log("operator", "put the old encryption keys back")
		for _, n := range w.members() {
			n.stop()()
		}
	}
	return found
}
