package cluster

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
)

const (
	testShutdownWait = 10 * time.Minute
	// promptStop is the time that a shutdown may take if it has nothing to wait for.
	promptStop = 15 * time.Second
)

// patientFounder is a founder whose shutdown waits.
func patientFounder(i, count int, addressCache time.Duration) func(*server.Config) {
	return func(c *server.Config) {
		fleet.Founder(i, count)(c)
		c.Cluster.ShutdownWait = testShutdownWait
		c.Cluster.AddressCacheTime = addressCache
	}
}

// foundPatiently starts a cluster with a message in each partition.
func foundPatiently(f *fleet.Fleet, count int, addressCache time.Duration) {
	for i := 1; i <= count; i++ {
		f.Start(i, patientFounder(i, count, addressCache))
	}
	f.Settle()
	f.CreateTopic(1)
	f.Send(1, "a")
	f.Settle()
}

// shutdown is a graceful shutdown in progress.
type shutdown chan struct{}

// beginStop tells a node to stop. The fleet no longer lists it as running.
func beginStop(f *fleet.Fleet, i int) shutdown {
	f.Mu.Lock()
	defer f.Mu.Unlock()
	s := f.Running[i]
	delete(f.Running, i)
	done := make(shutdown)
	f.Killed.Go(func() {
		defer close(done)
		_ = s.Close(context.Background()) // the tests look at its time
	})
	return done
}

func (s shutdown) endsWithin(limit time.Duration) bool {
	select {
	case <-s:
		return true
	case <-time.After(limit):
		return false
	}
}

func TestShutdownWaitsWhileItWouldCostAMajority(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		foundPatiently(f, 3, 0)
		f.Kill(1)
		stop := beginStop(f, 3)
		if stop.endsWithin(time.Minute) {
			t.Fatal("n3 has stopped while n1 is down")
		}
		f.Send(2, "b")

		// A running node is not enough: n1 must have what n3 would take with it.
		free := f.Fill(1, "streams")
		f.Start(1, patientFounder(1, 3, 0))
		if stop.endsWithin(time.Minute) {
			t.Fatal("n3 has stopped while n1 cannot catch up")
		}
		free()
		if !stop.endsWithin(time.Minute) {
			t.Fatal("n3 still waits")
		}
		f.Send(1, "c")
		f.Expect(2, "a", "b", "c")
	})
}

func TestShutdownWaitEnds(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		nodes    int
		killed   []int
		stopped  []int
		from, to time.Duration
	}{
		"at once in a healthy cluster":       {3, nil, []int{3}, 0, time.Second},
		"at its limit":                       {3, []int{1}, []int{3}, testShutdownWait, testShutdownWait + promptStop},
		"if all nodes stop":                  {3, nil, []int{1, 2, 3}, 0, promptStop},
		"if all running nodes stop":          {3, []int{1}, []int{2, 3}, 0, promptStop},
		"if the majority is lost already":    {3, []int{1, 2}, []int{3}, 0, promptStop},
		"if the groups need all their nodes": {2, nil, []int{2}, 0, time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
				foundPatiently(f, c.nodes, 0)
				for _, i := range c.killed {
					f.Kill(i)
				}
				began := time.Now()
				var stops []shutdown
				for _, i := range c.stopped {
					stops = append(stops, beginStop(f, i))
				}
				for _, stop := range stops {
					<-stop
				}
				if took := time.Since(began); took < c.from || took > c.to {
					t.Errorf("the shutdown took %v, want %v to %v", took, c.from, c.to)
				}
			})
		})
	}
}

func TestSimultaneousShutdownsTakeTurns(t *testing.T) {
	t.Parallel()
	// The second signal arrives before, during and after each round trip of the first node.
	for delay := time.Duration(0); delay <= 2*time.Millisecond; delay += 500 * time.Microsecond {
		fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
			foundPatiently(f, 3, 0)
			stops := map[int]shutdown{2: beginStop(f, 2)}
			time.Sleep(delay)
			stops[3] = beginStop(f, 3)
			stopped := slices.DeleteFunc([]int{2, 3}, func(i int) bool { return !stops[i].endsWithin(promptStop) })
			if len(stopped) != 1 {
				t.Fatalf("after a delay of %v, the nodes %v have stopped", delay, stopped)
			}
			f.Send(1, "b")
			f.Start(stopped[0], patientFounder(stopped[0], 3, 0))
			if !stops[5-stopped[0]].endsWithin(promptStop) {
				t.Fatal("the second node still waits")
			}
		})
	}
}

// ledBy counts the partitions that a node leads.
func ledBy(f *fleet.Fleet, i int) (count int) {
	s := f.Running[i]
	for _, p := range s.Catalog().Partitions() {
		if s.Router.Leader(p.Group()).Leader == s.Self {
			count++
		}
	}
	return count
}

func TestRestartedNodeLeadsNothingWhileItsAddressMayBeCached(t *testing.T) {
	t.Parallel()
	const cache = 2 * time.Minute
	for name, wait := range map[string]func(*fleet.Fleet){
		"the next node stops":    func(f *fleet.Fleet) { <-beginStop(f, 2) },
		"the balancer moves one": func(f *fleet.Fleet) { f.Await("n3 to lead", func() bool { return ledBy(f, 3) > 0 }) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
				foundPatiently(f, 3, cache)
				f.Stop(3)
				f.Start(3, patientFounder(3, 3, cache))
				restarted := time.Now()
				wait(f)
				if waited := time.Since(restarted); waited < cache-time.Second || waited > cache+promptStop {
					t.Errorf("that happens %v after the start of n3", waited)
				}
			})
		})
	}
}

func TestAddressOutlastsTheListeners(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		foundPatiently(f, 1, time.Minute)
		s := f.Running[1]
		stop := beginStop(f, 1)
		f.Await("a refused connection", func() bool {
			conn, err := fleet.DialAddr(t.Context(), s.Addr())
			if err == nil {
				_ = conn.Close()
			}
			return err != nil
		})
		if stop.endsWithin(5*time.Second) || !stop.endsWithin(promptStop) {
			t.Error("the shutdown does not end a few seconds after the listeners have closed")
		}
	})
}

func TestShutdownWaitsDuringAnUpgrade(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.Option = func(int) fleet.Option {
			return func(o *fleet.Setup) { o.Version = metadata.OrderedShutdowns.Version() - 1 }
		}
		foundPatiently(f, 3, 0)
		if !beginStop(f, 1).endsWithin(time.Second) {
			t.Fatal("n1 waits in a healthy cluster")
		}
		if beginStop(f, 2).endsWithin(time.Minute) {
			t.Fatal("n2 has stopped while n1 is down")
		}
	})
}
