package sim

import (
	"encoding/binary"
	"fmt"
	"path"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/replica/membership"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/storage/segment"
)

// movedReplica is a replica of a movedGroup and its state machine. The state is a hash chain over all writes.
type movedReplica struct {
	m     *moves
	g     *movedGroup
	n     *node
	id    uint64 // raft ID
	group *replica.Group

	count int
	chain uint64
}

// movedWrite is a request, and the data of its entry.
type movedWrite struct {
	data []byte
	err  error // why it has failed
}

func (w *movedWrite) Size() int      { return len(w.data) }
func (*movedWrite) Proposed()        {}
func (w *movedWrite) Fail(err error) { w.err = err }

// strict reports whether an applied write must never be lost.
func (r *movedReplica) strict() bool { return !r.m.lossy || r.g.id == replica.MetadataGroup }

// Restore implements replica.Machine.
func (r *movedReplica) Restore(_ *segment.Log, checkpoint []byte, _ uint64) error {
	if r.count, r.chain = 0, 0; checkpoint != nil {
		r.count, r.chain = int(binary.LittleEndian.Uint64(checkpoint)), binary.LittleEndian.Uint64(checkpoint[8:])
	}
	return nil
}

// Checkpoint implements replica.Machine.
func (r *movedReplica) Checkpoint(dst []byte) []byte {
	return binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(dst, uint64(r.count)), r.chain)
}

// Apply implements replica.Machine. Every replica must apply the same writes in the same order.
func (r *movedReplica) Apply(e record.Entry, rs []replica.Request) error {
	g := r.g
	r.count, r.chain = r.count+1, xxh3.HashSeed(e.Data, r.chain)
	if r.n.disk.dead {
		return nil
	}
	r.m.c.acks += len(rs)
	if r.m.switches != nil {
		r.m.switches.applied(r, e.Term, len(rs) > 0)
	}
	switch {
	case !r.strict():
		return nil
	case r.count > len(g.chains):
		g.chains = append(g.chains, r.chain)
	case g.chains[r.count-1] != r.chain:
		r.n.w.fail("group %s: write %d on %v, at index %d, differs from what another replica has applied", g.id, r.count, r.n, e.Index)
	}
	if len(rs) > 0 {
		g.acked = max(g.acked, r.count)
	}
	return nil
}

// Lead implements replica.Machine. A term has one leader, and that has every acknowledged write.
func (r *movedReplica) Lead(term uint64, leading bool) error {
	if !leading || r.n.disk.dead {
		return nil
	}
	r.n.say("leads group %s in term %d", r.g.id, term)
	if other := r.g.leaders[term]; other != 0 {
		r.n.w.fail("group %s: %v and node %d both lead in term %d", r.g.id, r.n, membership.Node(other), term)
	}
	r.g.leaders[term] = r.id
	return nil
}

// Admit implements replica.Machine.
func (*movedReplica) Admit(r replica.Request) []byte { return r.(*movedWrite).data }

// Fold implements replica.Machine.
func (*movedReplica) Fold() ([]byte, []replica.Request) { return nil, nil }

// Rejected implements replica.Machine.
func (*movedReplica) Rejected([]replica.Request) {}

// Tick implements replica.Machine.
func (*movedReplica) Tick(uint64) [][]byte { return nil }

// write submits a write to every replica that believes that it leads.
func (m *moves) write(g *movedGroup) {
	for _, n := range m.c.nodes {
		if r := m.replica(g, n); r != nil && !n.paused && r.group.Status().Role == replica.Leader {
			body := binary.LittleEndian.AppendUint64(make([]byte, n.w.rng.IntN(300)), n.w.rng.Uint64())
			_ = r.group.TrySubmit(&movedWrite{data: record.AppendControl(nil, record.KindMetadata, body)}) // only acknowledged writes matter
			n.stir()
		}
	}
}

// checkReads fails if a replica would serve a read under its lease although it lacks an acknowledged write.
func (m *moves) checkReads(groups []*movedGroup) {
	for _, g := range groups {
		for _, n := range m.c.nodes {
			if r := m.replica(g, n); r != nil && r.count < g.acked && r.group.VerifyLeader(doNotWait) == nil {
				n.w.fail("group %s: %v would serve a read with %d of %d acknowledged writes", g.id, n, r.count, g.acked)
			}
		}
	}
}

// checkFinished fails if a move is reported as finished although no quorum of its voters has the committed log. A replica that is down
// or suspect may have had it.
func (m *moves) checkFinished(leader *movedReplica) {
	members, commit, lacking := leader.group.Mover().Members(), leader.group.Status().Commit, 0
	for _, n := range m.c.nodes {
		if r := m.replica(leader.g, n); r != nil && members.IsVoter(r.id) && !r.group.Suspect() && r.group.Status().LastIndex < commit {
			lacking++
		}
	}
	if leader.strict() && len(members.Voters())-lacking < members.Quorum() {
		m.c.w.fail("group %s: the move is finished, but %d of the voters %v lack index %d", leader.g.id, lacking, members.Voters(), commit)
	}
}

// unsettled names a group that has not reached its target, or whose replicas are not yet equal.
func (m *moves) unsettled() string {
	for _, g := range m.groups {
		a, leader := g.at(m.index), m.leader(g)
		switch {
		case leader == nil:
			return fmt.Sprintf("group %s has no leader", g.id)
		case !leader.group.Mover().Members().Reached(a.Epoch) || !g.finished(a) && !m.keepOld:
			return fmt.Sprintf("group %s is moving: %+v", g.id, leader.group.Mover().Status())
		case leader.count < len(g.chains):
			return fmt.Sprintf("the leader of group %s has %d of %d writes", g.id, leader.count, len(g.chains))
		}
		for _, n := range m.c.nodes {
			id, r := leader.group.Mover().Members().OnNode(n.id), m.replica(g, n)
			dirs, _ := n.disk.mem.List(path.Join(movedDir, fmt.Sprint(uint64(g.id))))
			switch {
			case id == 0 && len(dirs) > 0 && !m.keepOld:
				return fmt.Sprintf("%v still has files of group %s", n, g.id)
			case id == 0:
			case r == nil || r.id != id || r.group.Suspect() || r.group.Status().Applied != leader.group.Status().LastIndex:
				return fmt.Sprintf("%v has not caught up with group %s", n, g.id)
			case r.chain != leader.chain:
				return fmt.Sprintf("the states of group %s on %v and %v differ", g.id, n, leader.n)
			}
		}
	}
	return m.c.offering()
}

// settle waits until all moves are finished and all replicas are equal, before and after one more write to each group.
func (m *moves) settle() {
	m.c.within("the moves are finished and the replicas are equal", m.unsettled)
	for _, g := range m.groups {
		m.write(g)
	}
	m.c.w.run(m.c.w.now + 200*time.Millisecond)
	m.c.within("the replicas are equal again", m.unsettled)
}
