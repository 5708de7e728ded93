package metadata

import (
	"fmt"
	"math"
	"slices"

	"github.com/whippetmq/whippet/wire"
)

// rebalance is a change to a group's partition assignment.
//
// In a group with members every partition belongs to exactly one. The load of a member is what it will have once all revocations have
// completed; loads differ by one at most when a change is done. So a member that joins takes only what others have too much, and when one
// is lost only its own partitions are reassigned.
//
// A rebalance runs while an entry is applied and blocks all other metadata changes, so its cost is about linear in the partitions.
// Logs are replayed with it: the assignment that it computes, including the order of revocations, must never change.
type rebalance struct {
	was  *Group
	now  Group
	load []int // by member id
}

// revocationRef locates a revocation. It stays valid until the rebalance is done.
type revocationRef struct {
	source uint32 // member id
	at     int    // index in its revocations
}

// cancelled is the target of a revocation that done removes.
const cancelled = math.MaxUint32

func (g *Group) rebalance() *rebalance {
	r := &rebalance{was: g, now: *g, load: g.loads()}
	r.now.Members = slices.Clone(g.Members)
	return r
}

// loads are the loads by member id.
func (g *Group) loads() []int {
	load := make([]int, len(g.Members), len(g.Members)+1)
	for id, m := range g.Members {
		if m == nil {
			continue
		}
		load[id] += len(m.Partitions) - len(m.Revocations)
		for _, v := range m.Revocations {
			load[v.Target]++
		}
	}
	return load
}

// done sorts the partitions of the members that changed, and removes their cancelled revocations.
func (r *rebalance) done() *Group {
	for id, m := range r.now.Members {
		if m != nil && !r.shared(uint32(id)) {
			slices.Sort(m.Partitions)
			m.Revocations = slices.DeleteFunc(m.Revocations, func(v Revocation) bool { return v.Target == cancelled })
		}
	}
	r.now.Generation++
	return &r.now
}

// shared reports whether a member is still that of the old group, which must not be changed.
func (r *rebalance) shared(id uint32) bool {
	return int(id) < len(r.was.Members) && r.now.Members[id] == r.was.Members[id]
}

// member returns a member for modification.
func (r *rebalance) member(id uint32) *Member {
	m := r.now.Members[id]
	if r.shared(id) {
		next := *m
		next.Partitions, next.Revocations = slices.Clone(m.Partitions), slices.Clone(m.Revocations)
		m = &next
		r.now.Members[id] = m
	}
	return m
}

// extremes are the members with the least and the most load, of equals the first.
func (r *rebalance) extremes() (least, most uint32) {
	first := true
	for i, m := range r.now.Members {
		if m == nil {
			continue
		}
		if first || r.load[i] < r.load[least] {
			least = uint32(i)
		}
		if first || r.load[i] > r.load[most] {
			most = uint32(i)
		}
		first = false
	}
	return least, most
}

// own adds a partition to what a member has. Its load is not changed.
func (r *rebalance) own(id, partition uint32) {
	m := r.member(id)
	m.Partitions = append(m.Partitions, partition)
}

// deal assigns an unowned partition to the member with the least load.
func (r *rebalance) deal(partition uint32) {
	to, _ := r.extremes()
	r.own(to, partition)
	r.load[to]++
}

// redirect has a partition that is being revoked go to the member with the least load; when that has it still, it keeps it.
func (r *rebalance) redirect(v revocationRef) {
	to, _ := r.extremes()
	r.load[to]++
	if to == v.source {
		to = cancelled
	}
	r.member(v.source).Revocations[v.at].Target = to
}

// even takes from the members with the most load until no two differ by more than one: first what is on its way to them, then their
// highest partitions. No member both gives and receives, so what it has to give is looked up once.
func (r *rebalance) even(index, time uint64) {
	incoming := r.incoming()
	pollable := map[uint32][]uint32{}
	for {
		least, most := r.extremes()
		if r.load[most] <= r.load[least]+1 {
			return
		}
		r.load[most]--
		if refs := incoming[most]; len(refs) > 0 {
			r.redirect(refs[0])
			incoming[most] = refs[1:]
			continue
		}
		m := r.member(most)
		left, ok := pollable[most]
		if !ok {
			left = m.Pollable()
		}
		last := len(left) - 1
		m.Revocations = append(m.Revocations, Revocation{Partition: left[last], Target: least, Created: index, CreatedAt: time})
		pollable[most] = left[:last]
		r.load[least]++
	}
}

// incoming lists the revocations by target, in order of their sources.
func (r *rebalance) incoming() map[uint32][]revocationRef {
	refs := map[uint32][]revocationRef{}
	for id, m := range r.now.Members {
		if m == nil {
			continue
		}
		for at, v := range m.Revocations {
			refs[v.Target] = append(refs[v.Target], revocationRef{uint32(id), at})
		}
	}
	return refs
}

// join adds a member to a group of a topic with so many partitions.
func (g *Group) join(client wire.U128, partitions int, index, time uint64) *Group {
	r := g.rebalance()
	first := g.MemberCount() == 0
	id := slices.Index(r.now.Members, nil)
	if id < 0 {
		id = len(r.now.Members)
		r.now.Members, r.load = append(r.now.Members, nil), append(r.load, 0)
	}
	r.now.Members[id] = &Member{Client: client, Joined: index}
	if first {
		for p := range partitions {
			r.deal(uint32(p))
		}
	}
	r.even(index, time)
	return r.done()
}

// leave takes a member out. What was on its way from it to others is theirs at once.
func (g *Group) leave(id uint32) *Group {
	r := g.rebalance()
	gone := r.now.Members[id]
	r.now.Members[id] = nil
	for len(r.now.Members) > 0 && r.now.Members[len(r.now.Members)-1] == nil {
		r.now.Members = r.now.Members[:len(r.now.Members)-1]
	}
	if len(r.now.Members) == 0 {
		return r.done()
	}
	for _, v := range gone.Revocations {
		r.own(v.Target, v.Partition)
	}
	for _, p := range gone.Pollable() {
		r.deal(p)
	}
	for _, v := range r.incoming()[id] {
		r.redirect(v)
	}
	return r.done()
}

// handOver completes revocations, each of which counts as a generation; nil = none of them is pending any more.
func (g *Group) handOver(list []HandOver) *Group {
	type key struct {
		partition uint32
		created   uint64
	}
	listed := make(map[key]bool, len(list))
	for _, h := range list {
		listed[key{h.Partition, h.Created}] = true
	}
	r := g.rebalance()
	completed := 0
	for id, m := range g.Members {
		if m == nil {
			continue
		}
		moved := map[uint32]bool{}
		for _, v := range m.Revocations {
			if listed[key{v.Partition, v.Created}] {
				moved[v.Partition] = true
				r.own(v.Target, v.Partition)
			}
		}
		if len(moved) > 0 {
			r.drop(uint32(id), func(p uint32) bool { return moved[p] })
			completed += len(moved)
		}
	}
	if completed == 0 {
		return nil
	}
	r.now.Generation += uint64(completed - 1)
	return r.done()
}

// drop takes partitions from a member. Its load is not changed.
func (r *rebalance) drop(id uint32, gone func(partition uint32) bool) {
	m := r.member(id)
	m.Partitions = slices.DeleteFunc(m.Partitions, gone)
	m.Revocations = slices.DeleteFunc(m.Revocations, func(v Revocation) bool { return gone(v.Partition) })
}

// resize follows a change of the number of partitions from before to after.
func (g *Group) resize(before, after int, index, time uint64) *Group {
	r := g.rebalance()
	deleted := func(p uint32) bool { return int(p) >= after }
	for id, m := range g.Members {
		if m != nil && slices.ContainsFunc(m.Partitions, deleted) {
			r.drop(uint32(id), deleted)
		}
	}
	r.load = r.now.loads()
	if g.MemberCount() > 0 {
		for p := before; p < after; p++ {
			r.deal(uint32(p))
		}
		r.even(index, time)
	}
	return r.done()
}

// fault describes what is wrong with the assignment of a topic's partitions, or returns "".
func (g *Group) fault(partitions int) string {
	if n := len(g.Members); n > 0 && g.Members[n-1] == nil {
		return "free member ids at the end"
	}
	owned, revoked, low, high := make([]bool, partitions), make([]bool, partitions), partitions, 0
	for id, m := range g.Members {
		if m == nil {
			continue
		}
		for i, p := range m.Partitions {
			if int64(p) >= int64(partitions) || owned[p] || i > 0 && p < m.Partitions[i-1] {
				return fmt.Sprintf("partition %d does not exist, has two owners or is out of order", p)
			}
			owned[p] = true
		}
		for _, v := range m.Revocations {
			if _, owns := slices.BinarySearch(m.Partitions, v.Partition); !owns || revoked[v.Partition] || int(v.Target) == id ||
				int64(v.Target) >= int64(len(g.Members)) || g.Members[v.Target] == nil {
				return fmt.Sprintf("revocation of partition %d for member %d", v.Partition, v.Target)
			}
			revoked[v.Partition] = true
		}
	}
	if len(g.Members) == 0 {
		return ""
	}
	if slices.Contains(owned, false) {
		return "a partition without an owner"
	}
	for id, load := range g.loads() {
		if g.Members[id] != nil {
			low, high = min(low, load), max(high, load)
		}
	}
	if high > low+1 {
		return fmt.Sprintf("members with %d and with %d partitions", low, high)
	}
	return ""
}
