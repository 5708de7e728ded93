package model

import "testing"

func TestVerdictsOnGroups(t *testing.T) {
	id, byName := TopicID{1}, Share{Partition: only}
	byID := Share{TopicID: id}
	hold := func(s *script, member string, epoch int32, shares ...Share) {
		s.Hold(Holding{Group: "g", Member: member, Epoch: epoch, Shares: shares, Until: forever})
	}
	purge := func(s *script) { s.Reset(Partition{only.Topic, AllPartitions}) }
	loseQuorum := func(s *script) { s.Damage("a", Lost, Coordinators); s.Damage("b", Lost, Coordinators) }
	for name, test := range map[string]struct {
		run      func(*script)
		violates bool
	}{
		"handover":                   {func(s *script) { hold(s, "a", 1, byID); hold(s, "a", 2); hold(s, "b", 2, byID) }, false},
		"two owners":                 {func(s *script) { purge(s); hold(s, "a", 1, byID); hold(s, "b", 2, byID) }, true},
		"owners of both protocols":   {func(s *script) { hold(s, "a", 1, byName); hold(s, "b", 2, byID) }, true},
		"owners across a purge":      {func(s *script) { hold(s, "a", 1, byName); purge(s); hold(s, "b", 2, byID) }, false},
		"an expired session":         {func(s *script) { s.Hold(Holding{"g", "a", 1, []Share{byID}, s.now()}); hold(s, "b", 2, byID) }, false},
		"a falling epoch":            {func(s *script) { hold(s, "a", 2); hold(s, "a", 1) }, true},
		"a former owner's commit":    {func(s *script) { s.FormerOwnerCommitted("a", 1, only) }, true},
		"a move in a stable group":   {func(s *script) { s.Disturbed("moved", []Partition{only}) }, true},
		"a move after a purge":       {func(s *script) { purge(s); s.Disturbed("moved", []Partition{only}) }, false},
		"a move after a lost quorum": {func(s *script) { loseQuorum(s); s.Disturbed("moved", nil) }, false},
	} {
		s := newScript(KeepAll)
		s.NameTopic(id, only.Topic)
		test.run(s)
		if v := s.Check(); (v != nil) != test.violates || v != nil && v.Invariant != OneOwner {
			t.Errorf("%s: %v", name, v)
		}
	}
}
