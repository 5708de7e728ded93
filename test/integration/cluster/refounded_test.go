package cluster

import (
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
)

// refoundWithoutSurvivor empties two of three founders, and lets them form a cluster while n1, which has the data, is down.
func refoundWithoutSurvivor(f *fleet.Fleet) {
	for i := 1; i <= 3; i++ {
		f.Start(i, fleet.Founder(i, 3))
	}
	f.CreateTopic(1)
	f.Send(1, "a")
	f.Settle()
	f.Stop(1)
	f.Wipe(2, 3)
	f.Start(2, fleet.Founder(2, 3))
	f.Start(3, fleet.Founder(3, 3))
	f.Await("the second cluster", func() bool { return f.Running[2].Condition() == "ready" && f.Running[3].Condition() == "ready" })
}

func TestUnusedSecondClusterYieldsToSurvivor(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		refoundWithoutSurvivor(f)
		f.Start(1, fleet.Founder(1, 3))
		for i := 2; i <= 3; i++ {
			if err := f.AwaitFailure(i); !strings.Contains(err.Error(), "its next start") {
				t.Fatal(err)
			}
		}
		f.Stop(1)
		f.Start(2, fleet.Founder(2, 3))
		f.Start(3, fleet.Founder(3, 3))
		time.Sleep(10 * time.Second) // virtual: they must not found another cluster
		f.Start(1, fleet.Founder(1, 3))
		f.Settle()
		f.Send(2, "b")
		f.Expect(3, "a", "b")
	})
}

func TestUsedSecondClusterLeavesTheChoiceToTheOperator(t *testing.T) {
	t.Parallel()
	for _, keep := range []string{"a", "second"} {
		fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
			refoundWithoutSurvivor(f)
			f.CreateTopic(2)
			f.Send(2, "second")
			f.Start(1, fleet.Founder(1, 3))
			for i := 2; i <= 3; i++ {
				if err := f.AwaitFailure(i); !strings.Contains(err.Error(), "--fresh") {
					t.Fatal(err)
				}
			}
			if keep == "second" {
				f.Wipe(1)
				f.Start(1, fleet.Founder(1, 3))
			}
			for i := 2; i <= 3; i++ {
				f.Start(i, fleet.Founder(i, 3), func(c *server.Config) { c.Fresh = keep == "a" })
			}
			f.Settle()
			f.Expect(3, keep)
		})
	}
}

// A founder does not ask to join, so it is checked when the others report its directory as outdated.
func TestFounderIsNotReplacedWithWeakerClientSettings(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		for i := 1; i <= 3; i++ {
			f.Start(i, fleet.Founder(i, 3), securedListeners)
		}
		f.Settle()
		f.Wipe(3)
		for range 2 { // a supervisor's restart changes nothing
			f.Start(3, fleet.Founder(3, 3), securedListeners, func(c *server.Config) { c.TCP.TLS.Enabled = false })
			if err := f.AwaitFailure(3); !strings.Contains(err.Error(), "tcp.tls.enabled: got false") {
				t.Fatal(err)
			}
		}
		f.Start(3, fleet.Founder(3, 3), securedListeners)
		f.Settle()
	})
}
