package replica

import (
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/base/vfs"
)

// A leader reads no more for a follower at a time than the link to it can queue, and the follower still catches up.
func TestCatchUpReadsWithinTheLinkBudget(t *testing.T) {
	const entries, size, budget = 48, 256 << 10, 1 << 20
	s := newStage(t, 3, 5)
	l := s.leader(5)
	l.h.cfg.Memory[memory.Links].Part = budget
	n := s.nodes[l.id%3]
	n.kill()
	for v := range uint64(entries) {
		c := newCommand(v + 1)
		c.pad = size
		if err := l.groups[5].Submit(t.Context(), c); err != nil {
			t.Fatal(err)
		}
		s.settle()
	}
	link, queued, most := s.pipes[[2]uint64{l.id, n.id}], 0, 0
	link.drops = func(m *raftpb.Message) bool {
		if len(link.queue) == 0 {
			queued = 0
		}
		queued += len(m.Entries) * size
		most = max(most, queued)
		return false
	}
	n.start()
	s.until("the follower's catch-up", 5*time.Second, func() bool { return len(n.ms[5].list()) == entries })
	if most > budget+maxSizePerMsg {
		t.Errorf("%d bytes were read at a time, the link queues %d", most, budget)
	}
}

// The disk of a follower does not flush. What waits for it is bounded by the node's memory, not by what leaders may have in flight.
func TestSlowFollowerShedsAppends(t *testing.T) {
	const size = 256 << 10
	r := &rig{t: t, clock: clock.NewManual(1), m: &listMachine{t: t}}
	cfg := testConfig(vfs.NewMem(1))
	cfg.Manual, cfg.Clock, cfg.Transport, cfg.CacheBytes = true, r.clock, discard{}, 1<<20
	cfg.Memory = memory.New(1<<20, 1, 2) // 1 MiB for each account
	r.h = openHost(t, cfg)
	gc := groupConfig(5, r.m)
	gc.Voters, gc.Persisted = []uint64{1, 2, 3}, true
	g, err := r.h.StartGroup(t.Context(), gc)
	if err != nil {
		t.Fatal(err)
	}
	r.g = g
	r.step(appendOf(2, 1, 0, 0, 0, 1))
	offer := func() {
		m := appendOf(2, 1, g.Log().LastIndex(), 1, g.Log().LastIndex(), 1)
		m.To, m.Entries[0].Data = ptr(uint64(1)), r.m.encode(size, 7)
		r.h.Step(2, []Message{{5, m}})
		g.shard.turn() // and not the log writer
	}
	for range 40 {
		offer()
	}
	if held := cfg.Memory[memory.Cache].Used(); held > 3<<20+2*size || cfg.Memory[memory.Inbox].Full() == 0 {
		t.Errorf("%d bytes wait for the disk, %d appends were dropped", held, cfg.Memory[memory.Inbox].Full())
	}
	turns(r.h)
	last := g.Log().LastIndex()
	if offer(); g.Log().LastIndex() != last+1 {
		t.Error("the disk has caught up, and appends are still dropped")
	}
	turns(r.h)
}
