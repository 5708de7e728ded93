package model

import (
	"maps"
	"slices"
)

// StayWithinGuarantees makes the model excuse no loss and no stall by a fault. It refuses damage that a partition need not survive.
func (h *History) StayWithinGuarantees() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.guaranteed = true
}

// TryDamage is Damage for one copy. It returns false instead if that would exceed the guarantees of a run that stays within them.
func (h *History) TryDamage(node string, d Damage, p Partition) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.tolerates(p, h.topics[p.Topic].factor, map[string]Damage{node: d}) {
		return false
	}
	h.addDamage(node, d, p)
	return true
}

// PermitNodeDamage reports whether everything on a node may be damaged. Until its repair the node then counts against every partition,
// because a move or a creation may give it a replica.
func (h *History) PermitNodeDamage(node string, d Damage) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.permitNodeDamage(node, d)
}

func (h *History) permitNodeDamage(node string, d Damage) bool {
	for name, t := range h.topics {
		if !h.topicTolerates(name, t.factor, map[string]Damage{node: d}) {
			return false
		}
	}
	h.damagedNodes[node], h.damagedAt[node] = max(h.damagedNodes[node], d), h.now()
	return true
}

// TryLimitFactor is LimitFactor for several topics. It returns false instead if that would exceed the guarantees of a run that stays
// within them.
func (h *History) TryLimitFactor(replicas int, topics ...string) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if slices.ContainsFunc(topics, func(name string) bool { return !h.topicTolerates(name, replicas, nil) }) {
		return false
	}
	for _, name := range topics {
		h.limitFactor(name, replicas)
	}
	return true
}

func (h *History) topicTolerates(topic string, factor int, further map[string]Damage) bool {
	for p := range h.damage {
		if p.Topic == topic && !h.tolerates(p, factor, further) {
			return false
		}
	}
	return h.tolerates(Partition{topic, AllPartitions}, factor, further)
}

func (h *History) tolerates(p Partition, factor int, further map[string]Damage) bool {
	t, damaged := h.topics[p.Topic], map[string]Damage{}
	for _, copies := range []map[string]Damage{h.damage[p], h.damagedNodes, further} {
		for node, d := range copies {
			if t.harms(d) {
				damaged[node] = max(damaged[node], d)
			}
		}
	}
	return !h.guaranteed || t.survives(damaged, factor)
}

// AwaitsRepair reports whether a node other than this one has been damaged, and has not reported since that it is ready.
func (h *History) AwaitsRepair(except string) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.ContainsFunc(slices.Collect(maps.Keys(h.damagedAt)), func(node string) bool { return node != except })
}

// Repaired records that a node has resynchronized what it had lost before a time, and reports whether that is news. It does not cover
// corruption, or partitions that are beyond the promise.
func (h *History) Repaired(node string, before Time) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if at, damaged := h.damagedAt[node]; !damaged || at >= before {
		return false
	}
	if delete(h.damagedAt, node); h.damagedNodes[node] == Corrupt {
		return false
	}
	delete(h.damagedNodes, node)
	for p, copies := range h.damage {
		beyond := slices.ContainsFunc(h.excuses, func(e excuse) bool { return !e.deliberate && e.covers(p) && e.span.To == forever })
		if copies[node] != Corrupt && !beyond && !h.mayFail[p] {
			delete(copies, node)
		}
	}
	return true
}
