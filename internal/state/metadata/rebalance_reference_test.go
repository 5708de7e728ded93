package metadata

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"pgregory.net/rapid"

	"github.com/whippetmq/whippet/wire"
)

// Logs of earlier releases are replayed, and their nodes apply the same entries: every change gives exactly the naive assignment.
func TestRebalanceMatchesReference(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		partitions := rapid.IntRange(0, 40).Draw(t, "partitions")
		got, want := &Group{}, &Group{}
		for index := uint64(1); index <= 40; index++ {
			was, wantWas := got, want
			switch step := rapid.IntRange(0, 5).Draw(t, "step"); {
			case step <= 2 || len(got.Members) == 0:
				client := wire.U128{Lo: index}
				got, want = got.join(client, partitions, index, index), naiveJoin(want, client, partitions, index, index)
			case step == 3:
				if id := rapid.IntRange(0, len(got.Members)-1).Draw(t, "member"); got.Members[id] != nil {
					got, want = got.leave(uint32(id)), naiveLeave(want, uint32(id))
				}
			case step == 4:
				before := partitions
				partitions = rapid.IntRange(0, 40).Draw(t, "partitions")
				got, want = got.resize(before, partitions, index, index), naiveResize(want, before, partitions, index, index)
			default:
				pending := append(pendingHandOvers(got), HandOver{Partition: 0, Created: index}) // the last one is stale
				list := rapid.SliceOf(rapid.SampledFrom(pending)).Draw(t, "handed over")
				if next := got.handOver(list); next != nil {
					got = next
				}
				for _, h := range list {
					if next := naiveComplete(want, h.Partition, h.Created); next != nil {
						want = next
					}
				}
			}
			if !sameGroup(got, want) {
				t.Fatalf("entry %d (-want +got):\n%s", index, cmp.Diff(want, got, cmpopts.EquateEmpty()))
			}
			if !sameGroup(was, wantWas) {
				t.Fatalf("entry %d changed the group of an older catalog", index)
			}
		}
	})
}

func sameGroup(a, b *Group) bool {
	return a.Generation == b.Generation && slices.EqualFunc(a.Members, b.Members, func(x, y *Member) bool {
		return x == y || x != nil && y != nil && x.Client == y.Client && x.Joined == y.Joined &&
			slices.Equal(x.Partitions, y.Partitions) && slices.Equal(x.Revocations, y.Revocations)
	})
}

// naive defines the assignment: it moves one partition at a time, and searches for everything.
type naive struct {
	was  *Group
	now  Group
	load []int // by member id
}

func newNaive(g *Group) *naive {
	r := &naive{was: g, now: *g, load: make([]int, len(g.Members), len(g.Members)+1)}
	r.now.Members = slices.Clone(g.Members)
	for id, m := range g.Members {
		if m == nil {
			continue
		}
		r.load[id] += len(m.Partitions) - len(m.Revocations)
		for _, v := range m.Revocations {
			r.load[v.Target]++
		}
	}
	return r
}

func (r *naive) done() *Group {
	r.now.Generation++
	return &r.now
}

func (r *naive) member(id uint32) *Member {
	m := r.now.Members[id]
	if int(id) < len(r.was.Members) && m == r.was.Members[id] {
		next := *m
		next.Partitions, next.Revocations = slices.Clone(m.Partitions), slices.Clone(m.Revocations)
		m = &next
		r.now.Members[id] = m
	}
	return m
}

func (r *naive) extremes() (least, most uint32) {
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

func (r *naive) own(id, partition uint32) {
	m := r.member(id)
	at, _ := slices.BinarySearch(m.Partitions, partition)
	m.Partitions = slices.Insert(m.Partitions, at, partition)
}

func (r *naive) deal(partition uint32) {
	to, _ := r.extremes()
	r.own(to, partition)
	r.load[to]++
}

func (r *naive) redirect(source uint32, at int) {
	to, _ := r.extremes()
	r.load[to]++
	if m := r.member(source); to == source {
		m.Revocations = slices.Delete(m.Revocations, at, at+1)
	} else {
		m.Revocations[at].Target = to
	}
}

func (r *naive) even(index, time uint64) {
	for {
		least, most := r.extremes()
		if r.load[most] <= r.load[least]+1 {
			return
		}
		r.load[most]--
		if source, at, ok := r.expected(most); ok {
			r.redirect(source, at)
			continue
		}
		m := r.member(most)
		last := len(m.Partitions) - 1
		for m.revocation(m.Partitions[last]) >= 0 {
			last--
		}
		m.Revocations = append(m.Revocations, Revocation{Partition: m.Partitions[last], Target: least, Created: index, CreatedAt: time})
		r.load[least]++
	}
}

func (r *naive) expected(target uint32) (source uint32, at int, ok bool) {
	for i, m := range r.now.Members {
		if m == nil {
			continue
		}
		if at := slices.IndexFunc(m.Revocations, func(v Revocation) bool { return v.Target == target }); at >= 0 {
			return uint32(i), at, true
		}
	}
	return 0, 0, false
}

func naiveJoin(g *Group, client wire.U128, partitions int, index, time uint64) *Group {
	r := newNaive(g)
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

func naiveLeave(g *Group, id uint32) *Group {
	r := newNaive(g)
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
	for source, at, ok := r.expected(id); ok; source, at, ok = r.expected(id) {
		r.redirect(source, at)
	}
	return r.done()
}

func naiveComplete(g *Group, partition uint32, created uint64) *Group {
	for id, m := range g.Members {
		if m == nil {
			continue
		}
		at := m.revocation(partition)
		if at < 0 || m.Revocations[at].Created != created {
			continue
		}
		r := newNaive(g)
		target := m.Revocations[at].Target
		r.drop(uint32(id), partition)
		r.own(target, partition)
		return r.done()
	}
	return nil
}

func (r *naive) drop(id, partition uint32) {
	m := r.member(id)
	m.Partitions = slices.DeleteFunc(m.Partitions, func(p uint32) bool { return p == partition })
	m.Revocations = slices.DeleteFunc(m.Revocations, func(v Revocation) bool { return v.Partition == partition })
}

func naiveResize(g *Group, before, after int, index, time uint64) *Group {
	r := newNaive(g)
	for id, m := range g.Members {
		if m == nil {
			continue
		}
		for _, p := range m.Partitions {
			if int(p) < after {
				continue
			}
			holder := uint32(id)
			if at := m.revocation(p); at >= 0 {
				holder = m.Revocations[at].Target
			}
			r.load[holder]--
			r.drop(uint32(id), p)
		}
	}
	if g.MemberCount() > 0 {
		for p := before; p < after; p++ {
			r.deal(uint32(p))
		}
		r.even(index, time)
	}
	return r.done()
}
