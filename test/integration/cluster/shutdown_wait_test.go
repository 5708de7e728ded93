package cluster

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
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

func TestShutdownWaitsWhileTheNodeIsTheOnlyRelay(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		foundPatiently(f, 3, 0)
		f.CutLinks(true, 2, 3)
		time.Sleep(30 * time.Second) // virtual: the link is relayed, and all replicas are in sync
		stop := beginStop(f, 1)
		if stop.endsWithin(time.Minute) {
			t.Fatal("n1 has stopped, although n2 and n3 reach each other only through it")
		}
		f.Send(2, "b")
		f.CutLinks(false, 2, 3)
		if !stop.endsWithin(time.Minute) {
			t.Fatal("n1 still waits")
		}
		f.Expect(3, "a", "b")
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

// ledBy counts the groups that a node leads, as another node knows it.
func ledBy(f *fleet.Fleet, i, observer int) (count int) {
	s := f.Running[observer]
	for p := range s.Catalog().Replicated() {
		if s.Router.Leader(p.Group()).Leader == uint64(i) {
			count++
		}
	}
	if s.Host.Group(replica.MetadataGroup).Status().Leader == uint64(i) {
		count++
	}
	return count
}

// leadMetadata makes a node the metadata leader.
func leadMetadata(f *fleet.Fleet, i int) {
	f.Await("the transfer of the metadata", func() bool {
		leader := f.Running[i].Host.Group(replica.MetadataGroup).Status().Leader
		if leader != 0 && leader != uint64(i) && f.Running[int(leader)] != nil {
			_ = f.Running[int(leader)].Host.Group(replica.MetadataGroup).TransferLeader(f.T.Context(), uint64(i)) // the next check shows it
		}
		return leader == uint64(i)
	})
}

// The machine of a waiting node may be cut off at any moment, and no client may depend on it then.
func TestWaitingNodeGivesAwayItsLeadershipsAndClients(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.Configure = func(_ int, c *server.Config) { fleet.WithKafka(c) }
		foundPatiently(f, 3, 0)
		f.Kill(1)
		leadMetadata(f, 3)
		session := f.LoginFrames011(3)
		stop := beginStop(f, 3)
		if stop.endsWithin(2 * time.Second) {
			t.Fatal("n3 has stopped while n1 is down")
		}
		if !session.Do(&wire.GetStreams{}).Evicted {
			t.Error("n3 keeps its session")
		}
		for range 2 {
			if led := ledBy(f, 3, 2); led != 0 {
				t.Errorf("n3 leads %d groups", led)
			}
			if brokers := f.AskForBrokers(2); brokers != 1 {
				t.Errorf("Kafka's clients are told of %d brokers", brokers)
			}
			time.Sleep(3 * time.Minute) // virtual: the balancer would return its leaderships
		}
		f.With(2, func(ctx context.Context, c *client.Client) error {
			status, err := c.ClusterStatus(ctx, true)
			const want = "ready, waiting to stop: a group would lose its majority: waiting until n1 is running and in sync"
			if err == nil && status.Conditions[2] != want {
				t.Errorf("the condition of n3 is %q", status.Conditions[2])
			}
			return err
		})
	})
}

// An idle client of Iggy learns of the shutdown with its next request, and one with a forwarded send learns the outcome first.
func TestShutdownLeavesNoIggyClientInDoubt(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		var slow atomic.Bool
		f.Fault = func(op vfs.Op) error {
			if op.Kind == vfs.OpSync && (strings.Contains(op.Name, "streams") || strings.HasSuffix(op.Name, "/journal")) && slow.Load() {
				time.Sleep(2 * time.Second)
			}
			return nil
		}
		led := f.StartWithTopic(client.TopicConfig{Partitions: 3, ReplicationFactor: 1, Persisted: true})
		idle, sender := f.LoginFrames011(3), f.LoginFrames011(3)
		slow.Store(true)
		sender.Start(sender.SendRequest(led[1][0]))
		time.Sleep(100 * time.Millisecond) // virtual: the send reaches the primary
		stop := beginStop(f, 3)
		if reply := sender.Await(); !reply.Ok() {
			t.Errorf("the forwarded send ends with %v", reply)
		}
		slow.Store(false)
		_ = sender.Conn.Close()
		time.Sleep(3 * time.Second) // virtual: until the client's next heartbeat
		if !idle.Read().Evicted || !idle.Do(idle.SendRequest(0)).Evicted {
			t.Error("the idle client finds its connection closed")
		}
		_ = idle.Conn.Close()
		if !stop.endsWithin(time.Second) {
			t.Error("the shutdown goes on after the last client has left")
		}
	})
}

// The followers of a sleeping group that has just been used say for a moment that they do not follow.
func TestShutdownTransfersAGroupThatHasJustWoken(t *testing.T) {
	t.Parallel()
	for delay := time.Duration(0); delay < 200*time.Millisecond; delay += 40 * time.Millisecond {
		fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
			foundPatiently(f, 3, 0)
			leadMetadata(f, 1)
			time.Sleep(time.Minute) // virtual: all groups fall asleep
			f.LoginFrames011(1)
			time.Sleep(delay)
			left := f.Running[1].Host.TransferLeaderships(t.Context())
			if left != 0 {
				t.Errorf("%v after a login, %d groups are not transferred", delay, left)
			}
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
