package upkeep

import (
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/wire"
)

func TestStateExistsOnlyWhileItIsNeeded(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c := newCompacted(t)
		part := c.s.Partition(c.part())
		expect := func(when string, want bool) {
			t.Helper()
			time.Sleep(2 * time.Minute) // virtual
			got := [...]bool{c.s.measured.get(part) != nil, c.s.tiering.get(part) != nil, c.s.compactor.budgets.get(part) != nil}
			if got != [...]bool{want, want, want} {
				t.Errorf("%s: the tables have entries: %v", when, got)
			}
		}
		expect("idle", false)
		c.ConfigureTopic("cleanup.policy", "compact,delete", "max_topic_size", "10GB")
		part.TierStatus()
		expect("in use", true)
		c.Must(&wire.DeleteTopic{Stream: wire.Name("s"), Topic: wire.Name("t")})
		expect("deleted", false)
		part.tierState()
		expect("used after the deletion", false)
	})
}
