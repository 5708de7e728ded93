package replica

import (
	"cmp"
	"errors"
	"testing"
	"time"
)

// TestFencedWhileAsleep: a leader that is fenced while its group sleeps is replaced about as soon as one that is awake, whatever
// becomes of the frames that say so.
func TestFencedWhileAsleep(t *testing.T) {
	for _, tt := range []struct {
		name string
		id   GroupID
		// then happens right after the fence, next to a follower.
		then func(s *stage, l, f *actor)
		// within is how long a new leader may take; 0 = 30 ticks.
		within time.Duration
	}{
		{name: "a partition", id: 5, then: func(*stage, *actor, *actor) {}},
		{name: "the metadata", id: MetadataGroup, then: func(*stage, *actor, *actor) {}},
		{name: "the news is lost", id: 5, then: func(s *stage, l, _ *actor) {
			s.isolate(l, true)
			s.pass(2 * stageTick)
			s.isolate(l, false)
		}},
		{name: "the answers are lost", id: 5, then: func(s *stage, l, _ *actor) {
			for _, o := range s.nodes {
				s.pipes[[2]uint64{o.id, l.id}].cut = true
			}
			s.pass(2 * stageTick)
			s.isolate(l, false)
		}},
		// The two that are left may ask for votes at the same time, and again: one time in forty that takes more than 30 ticks.
		{name: "a follower starts anew", id: 5, within: 100 * stageTick, then: func(_ *stage, _, f *actor) {
			f.kill()
			f.start()
		}},
		{name: "the group is stopped", id: 5, then: func(s *stage, l, _ *actor) {
			if err := l.h.StopGroup(s.t.Context(), 5, true); err != nil {
				s.t.Fatal(err)
			}
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			id := tt.id
			s := newStage(t, 3, MetadataGroup, 5, 7) // the last two share a shard
			for _, group := range s.ids {
				l := s.leader(group)
				s.write(l, group, 1)
				s.until("sleep", 10*time.Second, func() bool { return s.asleep(group) })
			}
			l := s.leader(id)
			l.groups[id].fence(errors.New("a flush failed"))
			tt.then(s, l, s.nodes[l.id%3])
			took := s.until("new leader", cmp.Or(tt.within, 30*stageTick), func() bool {
				s.checkLeases(id)
				return s.leads(id, l)
			})
			t.Logf("after %v", took)
			s.write(s.leader(id, l), id, 2)
		})
	}
}

// TestNewsForSleepers: what happens to a replica while its group sleeps is heard by those whom it concerns, as if all were awake.
func TestNewsForSleepers(t *testing.T) {
	const id = 5
	asleep := func(t *testing.T) (s *stage, l, f *actor) {
		s = newStage(t, 3, id)
		l = s.leader(id)
		s.write(l, id, 1)
		s.until("sleep", 10*time.Second, func() bool { return s.asleep(id) })
		return s, l, s.nodes[l.id%3]
	}
	outdate := func(n *actor) {
		if err := n.h.Outdated(n.h.Identity().Directory); err != nil {
			n.stage.t.Fatal(err)
		}
	}
	t.Run("a follower is suspect", func(t *testing.T) {
		s, _, f := asleep(t)
		outdate(f)
		s.until("vote again", 10*time.Second, func() bool { return !f.groups[id].Suspect() })
	})
	t.Run("the leader is suspect", func(t *testing.T) {
		s, l, _ := asleep(t)
		outdate(l)
		s.until("new leader", 5*stageTick, func() bool { s.checkLeases(id); return s.leads(id, l) })
		s.until("vote again", 10*time.Second, func() bool { return !l.groups[id].Suspect() })
	})
	t.Run("the leader leaves and nobody has taken over", func(t *testing.T) {
		s, l, _ := asleep(t)
		l.h.goodbye()
		s.until("new leader", 5*stageTick, func() bool { s.checkLeases(id); return s.leads(id, l) })
	})
	t.Run("the machine has an entry, and it is lost on its way", func(t *testing.T) {
		s, l, f := asleep(t)
		s.isolate(l, true)
		more := true
		l.ms[id].tickData = func() [][]byte {
			if !more {
				return nil
			}
			more = false
			return [][]byte{l.ms[id].encode(0, 2)}
		}
		s.until("the entry", 5*stageTick, func() bool { return !more })
		s.isolate(l, false)
		l.h.Lost(f.id) // as the transport says of messages that it dropped
		s.until("the entry on all nodes", 3*time.Second, func() bool { return len(f.ms[id].list()) == 2 })
	})
	t.Run("the leader's node meets metadata of a newer release", func(t *testing.T) {
		s := newStage(t, 3, MetadataGroup, id)
		l, metadata := s.leader(id), s.leader(MetadataGroup)
		s.until("sleep", 10*time.Second, func() bool { return s.asleep(id) })
		l.ms[MetadataGroup].newer = 1
		submit(t, metadata.groups[MetadataGroup], 1)
		s.until("new leader", 10*stageTick, func() bool { s.checkLeases(id); return s.leads(id, l) })
		s.until("sleep again", 10*time.Second, func() bool { return s.asleep(id) })
	})
	t.Run("a follower is fenced", func(t *testing.T) {
		s, l, f := asleep(t)
		f.groups[id].fence(errors.New("a flush failed"))
		s.pass(2 * stageTick)
		done := make(chan error, 1)
		l.groups[id].shard.do(func(*shard) { l.groups[id].planTransfer(f.id, done) })
		s.settle()
		s.write(l, id, 2) // does not wait for somebody who cannot take over
		s.pass(5 * stageTick)
		if err := <-done; !errors.Is(err, ErrBehind) {
			t.Errorf("transfer to a fenced replica: %v", err)
		}
	})
}

// The followers fall asleep, their answers are lost, and the leader steps down for want of a quorum. Its node's pings must not keep them
// asleep: it may never ask for votes.
func TestDeposedWhileFollowersSleep(t *testing.T) {
	const id = 5
	for phase := range time.Duration(12) { // of raft's check of the quorum
		s := newStage(t, 3, id)
		l := s.leader(id)
		g := l.groups[id]
		s.pass(phase * stageTick)
		s.write(l, id, 1)
		s.until("rest", 10*time.Second, func() bool { return !g.active })
		for _, o := range s.nodes {
			s.pipes[[2]uint64{o.id, l.id}].cut = true
		}
		s.pass(7 * stageTick)
		s.isolate(l, true)
		s.until("step down", 10*time.Second, func() bool { return g.leadTerm == 0 })
		s.isolate(l, false)
		g.fence(errors.New("a flush failed"))
		s.until("new leader", 10*time.Second, func() bool { return s.leads(id, l) })
	}
}

// leads reports whether a node other than one leads and admits requests.
func (s *stage) leads(id GroupID, not *actor) bool {
	for _, n := range s.nodes {
		if n != not && n.groups[id].Status().Ready {
			return true
		}
	}
	return false
}

func TestRefusalsAfterTheChoiceLeaveATransferee(t *testing.T) {
	s := newStage(t, 3, 5)
	l := s.leader(5)
	g := l.groups[5]
	s.write(l, 5, 1)
	s.until("sleep", 10*time.Second, func() bool { return s.asleep(5) })
	holdAnswers := func(held bool) {
		for _, n := range s.nodes {
			s.pipes[[2]uint64{n.id, l.id}].held = held
		}
	}
	holdAnswers(true)
	for _, n := range s.nodes {
		if n != l {
			n.groups[5].shard.do(func(*shard) { n.groups[5].presence.Wake() })
		}
	}
	s.settle()
	s.pass(stageTick)

	chosen := make(chan uint64, 1)
	go func() {
		id, _ := g.awaitTransferee(t.Context())
		chosen <- id
	}()
	waitFor(t, "the query", func() bool { return g.shard.inbox.len() > 0 })
	l.paused = true
	holdAnswers(false)
	s.settle() // the refusals follow the query in the leader's inbox
	l.paused = false
	waitFor(t, "the choice", func() bool {
		s.settle()
		return len(chosen) > 0
	})
	if !g.presence.Refuses(l.id%3 + 1) {
		t.Fatal("no refusal has arrived")
	}
	if <-chosen == 0 {
		t.Error("there is no transferee")
	}
}
