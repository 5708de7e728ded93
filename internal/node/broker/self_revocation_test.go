package broker

import (
	"testing"
	"time"
)

func TestSelfRevocationsExpire(t *testing.T) {
	t.Parallel()
	var s selfRevocations
	first, second := Identity{Token: "a", Login: "1"}, Identity{Token: "b", Login: "2"}
	start := time.Unix(1000, 0)
	end := start.Add(selfRevocationGrace)
	s.add(first, start)
	if !s.contains(first, end.Add(-1)) || s.contains(first, end) {
		t.Errorf("the grace period does not last exactly %v", selfRevocationGrace)
	}
	if s.add(second, end); len(s.until) != 1 {
		t.Errorf("expired entries are kept: %v", s.until)
	}
}
