package model

import "testing"

func TestPowerFailureExcusesOnlyCachedWrites(t *testing.T) {
	flush := func(s *script) { s.FlushWrites(only.Topic)() }
	for name, tt := range map[string]struct {
		events func(*script)
		want   Invariant
	}{
		"caching":            {func(*script) {}, ""},
		"unconfirmed switch": {func(s *script) { s.FlushWrites(only.Topic) }, ""},
		"confirmed switch":   {flush, NoLoss},
		"durable":            {func(s *script) { flush(s); s.Recovered(nil) }, NoLoss},
		"switch back":        {func(s *script) { flush(s); s.TryCacheWrites(only.Topic) }, ""},
		"there and back":     {func(s *script) { s.TryCacheWrites(only.Topic)(); flush(s) }, NoLoss},
		"late request":       {func(s *script) { s.TryCacheWrites(only.Topic); flush(s) }, ""},
		"concurrent request": {func(s *script) {
			confirmed := s.FlushWrites(only.Topic)
			s.TryCacheWrites(only.Topic)()
			confirmed()
		}, ""},
		"one replica had lost power":    {func(s *script) { s.damage(Unflushed, "a"); flush(s) }, NoLoss},
		"lost disk beside a late one":   {func(s *script) { flush(s); s.damage(Lost, "a") }, ""},
		"lost disk, all have caught up": {func(s *script) { flush(s); s.Recovered(nil); s.damage(Lost, "a") }, NoLoss},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScript(KeepAll)
			s.ack(0)
			tt.events(s)
			s.damage(Unflushed, "a", "b", "c")
			s.readAll()
			var got Invariant
			if v := s.Check(); v != nil {
				got = v.Invariant
			}
			if got != tt.want {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}

func TestCachingWaitsForRepairsWithinTheGuarantees(t *testing.T) {
	s := newScript(KeepAll)
	s.StayWithinGuarantees()
	s.FlushWrites(only.Topic)()
	for _, node := range []string{"a", "b", "c"} {
		if !s.PermitNodeDamage(node, Unflushed) {
			t.Fatalf("%s of a durable cluster may not lose power", node)
		}
	}
	if s.TryCacheWrites(only.Topic) != nil || s.CachesWrites(only.Topic) {
		t.Error("the topic may cache writes while all nodes count as damaged")
	}
	s.Recovered(nil)
	if s.TryCacheWrites(only.Topic) == nil {
		t.Error("the topic may not cache writes after the recovery")
	}
}
