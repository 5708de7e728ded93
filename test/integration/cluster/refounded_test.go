package server

import (
	"strings"
	"testing"
	"time"
)

// refoundWithoutSurvivor empties two of three founders, and lets them form a cluster while n1, which has the data, is down.
func refoundWithoutSurvivor(f *fleet) {
	for i := 1; i <= 3; i++ {
		f.start(i, founder(i, 3))
	}
	f.createTopic(1)
	f.send(1, "a")
	f.settle()
	f.stop(1)
	f.wipe(2, 3)
	f.start(2, founder(2, 3))
	f.start(3, founder(3, 3))
	f.await("the second cluster", func() bool { return f.running[2].Condition() == "ready" && f.running[3].Condition() == "ready" })
}

func TestUnusedSecondClusterYieldsToSurvivor(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		refoundWithoutSurvivor(f)
		f.start(1, founder(1, 3))
		for i := 2; i <= 3; i++ {
			if err := f.awaitFailure(i); !strings.Contains(err.Error(), "its next start") {
				t.Fatal(err)
			}
		}
		f.stop(1)
		f.start(2, founder(2, 3))
		f.start(3, founder(3, 3))
		time.Sleep(10 * time.Second) // virtual: they must not found another cluster
		f.start(1, founder(1, 3))
		f.settle()
		f.send(2, "b")
		f.expect(3, "a", "b")
	})
}

func TestUsedSecondClusterLeavesTheChoiceToTheOperator(t *testing.T) {
	t.Parallel()
	for _, keep := range []string{"a", "second"} {
		inVirtualTime(t, func(t *testing.T, f *fleet) {
			refoundWithoutSurvivor(f)
			f.createTopic(2)
			f.send(2, "second")
			f.start(1, founder(1, 3))
			for i := 2; i <= 3; i++ {
				if err := f.awaitFailure(i); !strings.Contains(err.Error(), "--fresh") {
					t.Fatal(err)
				}
			}
			if keep == "second" {
				f.wipe(1)
				f.start(1, founder(1, 3))
			}
			for i := 2; i <= 3; i++ {
				f.start(i, founder(i, 3), func(c *Config) { c.Fresh = keep == "a" })
			}
			f.settle()
			f.expect(3, keep)
		})
	}
}

// A founder does not ask to join, so it is checked when the others report its directory as outdated.
func TestFounderIsNotReplacedWithWeakerClientSettings(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		for i := 1; i <= 3; i++ {
			f.start(i, founder(i, 3), securedListeners)
		}
		f.settle()
		f.wipe(3)
		for range 2 { // a supervisor's restart changes nothing
			f.start(3, founder(3, 3), securedListeners, func(c *Config) { c.TCP.TLS.Enabled = false })
			if err := f.awaitFailure(3); !strings.Contains(err.Error(), "tcp.tls.enabled: got false") {
				t.Fatal(err)
			}
		}
		f.start(3, founder(3, 3), securedListeners)
		f.settle()
	})
}
