package cluster

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

func TestClusterTransfer(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartNodes(f, nil)
		r := n.Login(0)
		stream, topic := n.TopicOn(r, 3)
		transfer := func(p uint32, target string, keep bool) *wire.TransferLeader {
			return &wire.TransferLeader{Kind: wire.TransferPartition, Stream: stream, Topic: topic, Partition: p, Target: target, Keep: keep}
		}
		preferred := func(p uint32) uint8 {
			_, top := n.S[0].Machine.Catalog().Topic(stream, topic)
			return top.Partitions[p].Preferred
		}

		// Every node asks for every move.
		for via := range n.S {
			q := n.Login(via)
			for to := range n.S {
				var rep wire.TransferLeaderReply
				q.Must(transfer(0, n.Roster[to].Name, false), &rep)
				if rep.Node != n.Roster[to].Name || rep.Term == 0 {
					t.Fatalf("%+v", rep)
				}
				if at := n.Settled(stream, topic)[0]; at != to {
					t.Fatalf("via %d to %d: on %d", via, to, at)
				}
			}
		}
		if p := preferred(0); p != 0 {
			t.Errorf("the preference changed to %d", p)
		}

		// Keep changes the preference.
		q := n.Login(n.Follower())
		q.Must(transfer(1, "n2", true), nil)
		fleet.Eventually(t, func() bool { return preferred(1) == 2 })
		if at := n.Settled(stream, topic)[1]; at != 2 {
			t.Fatal(at)
		}

		// Without a target, any other node takes over.
		former := n.Settled(stream, topic)[2]
		var rep wire.TransferLeaderReply
		r.Must(transfer(2, "", false), &rep)
		if at := n.Settled(stream, topic)[2]; at == former || rep.Node != n.Roster[at].Name {
			t.Fatalf("%+v on %d", rep, at)
		}

		// A transfer of the metadata moves no partition.
		before := n.Settled(stream, topic)
		for range 3 {
			to := (n.Leader() + 1) % 3
			q := n.Login((to + 1) % 3)
			var rep wire.TransferLeaderReply
			q.Must(&wire.TransferLeader{Kind: wire.TransferMetadata, Target: n.Roster[to].Name, Stream: stream, Topic: topic}, &rep)
			if rep.Node != n.Roster[to].Name || n.Leader() != to {
				t.Fatalf("%+v, leader %d", rep, n.Leader())
			}
			// Sessions go on, wherever they are.
			r.Must(&wire.CreateStream{Name: fmt.Sprintf("after-%d-%d", to, r.Request)}, nil)
		}
		if after := n.Settled(stream, topic); !slices.Equal(before, after) {
			t.Fatalf("partitions moved: %v, %v", before, after)
		}

		// Refusals.
		r.Want(transfer(0, "n9", false), wire.ErrResourceNotFound)
		r.Want(transfer(9, "n1", false), wire.ErrPartitionNotFound)
		r.Want(&wire.TransferLeader{Kind: wire.TransferPartition, Stream: wire.Name("none"), Topic: topic}, wire.ErrStreamIdNotFound)
		fleet.Dial(t, n.S[0]).Want(transfer(0, "n1", false), wire.ErrUnauthenticated)
	})
}

func TestClusterStatus(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartNodes(f, nil)
		r := n.Login(0)
		stream, topic := n.TopicOn(r, 3)
		for p := range uint32(3) {
			r.Send(stream, topic, wire.PartitionID(p), "a")
		}
		led := n.Settled(stream, topic)
		lead := n.Leader()
		for i := range n.S {
			q := n.Login(i)
			fleet.Eventually(t, func() bool {
				var st wire.ClusterStatusReply
				q.Must(&wire.ClusterStatus{Flags: wire.ClusterStatusGroups}, &st)
				if len(st.Nodes) != 3 || len(st.Groups) != 3 {
					t.Fatalf("%+v", st)
				}
				for k, node := range st.Nodes {
					if node.Name != n.Roster[k].Name || (node.Role == wire.RoleLeader) != (k == lead) || !node.Reachable || node.StartCounter != 1 {
						return false
					}
				}
				for p, g := range st.Groups {
					if int(g.Primary) != led[p] || int(g.Preferred) != p || g.Term == 0 || g.Commit < 2 || len(g.Followers) != 2 {
						return false
					}
					for _, f := range g.Followers {
						if f.Match != g.Commit || int(f.Node) == led[p] {
							return false
						}
					}
				}
				return true
			})
		}
		gone := (lead + 1) % 3
		n.Halt(gone)
		q := n.Login(lead)
		fleet.Eventually(t, func() bool {
			var st wire.ClusterStatusReply
			q.Must(&wire.ClusterStatus{Flags: wire.ClusterStatusGroups}, &st)
			for _, g := range st.Groups {
				if int(g.Primary) == gone || g.Primary == wire.NoNode || len(g.Followers) != 2 {
					return false
				}
			}
			return !st.Nodes[gone].Reachable && st.Nodes[lead].Reachable
		})
	})
}

// Primaries go back to their nodes, one after the other, under load, without an
// error at anybody.
func TestClusterBalancer(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartNodes(f, func(c *server.Config) { c.Cluster.Rebalance = true })
		r := n.Login(n.Leader())
		stream, topic := n.TopicOn(r, 6)
		even := n.Settled(stream, topic)
		for p := range uint32(6) {
			n.Move(stream, topic, p, 0)
		}
		time.Sleep(55 * time.Second) // the balancer waits for a minute without a failover
		if led := n.Settled(stream, topic); slices.Max(led) != 0 {
			t.Fatalf("the primaries have moved already: %v", led)
		}
		done, stop := context.WithCancel(t.Context())
		var load sync.WaitGroup
		defer load.Wait()
		defer stop()
		sent := make([]int, 6)
		load.Go(func() {
			for i := 0; done.Err() == nil; i++ {
				p := i % 6
				if code := r.Do(fleet.SendTo(t, stream, topic, uint32(p), "x")).Code(); code != 0 {
					t.Errorf("send to partition %d: %v", p, code)
					return
				}
				sent[p]++
				time.Sleep(10 * time.Millisecond)
			}
		})
		fleet.Eventually(t, func() bool { return slices.Equal(n.Settled(stream, topic), even) })
		stop()
		load.Wait()
		for p := range uint32(6) {
			if got := n.Login(1).All(stream, topic, p); len(got) != sent[p] {
				t.Errorf("partition %d has %d messages, %d were sent", p, len(got), sent[p])
			}
		}
	})
}

// A node that stops hands over first: nobody waits for an election, and what its
// own clients send meanwhile arrives.
func TestClusterStopsWithoutAGap(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartNodes(f, nil)
		stops := 1
		r := n.Login((stops + 1) % 3)
		own := n.Login(stops)
		stream, topic := n.TopicOn(r, 4)
		for p := range uint32(4) {
			n.Move(stream, topic, p, stops)
		}
		stop := make(chan struct{})
		var load sync.WaitGroup
		var slowest time.Duration
		sent := 0
		load.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
				}
				began := time.Now()
				if code := r.Do(fleet.SendTo(t, stream, topic, uint32(sent%4), "x")).Code(); code != 0 {
					t.Errorf("a send fails: %v", code)
					return
				}
				slowest = max(slowest, time.Since(began))
				sent++
			}
		})
		ownSent := 0
		var closed sync.WaitGroup
		closed.Go(func() { n.Halt(stops) })
		for {
			own.Write(own.Frame(fleet.SendTo(t, stream, topic, 0, "own")))
			a := own.Read()
			if a.Eviction == wire.EvictNoSession {
				break // it was not served, and the client knows it
			}
			if code := a.Code(); code != 0 {
				t.Errorf("a send of its own client fails: %v", code)
				break
			}
			ownSent++
		}
		closed.Wait()
		close(stop)
		load.Wait()
		t.Logf("%d sends, the slowest took %v", sent, slowest)
		if slowest > fleet.Promptly {
			t.Errorf("a send took %v: it waited for an election", slowest)
		}
		total := 0
		q := n.Login((stops + 2) % 3)
		for p := range uint32(4) {
			total += len(q.All(stream, topic, p))
		}
		if total != sent+ownSent {
			t.Errorf("%d messages, %d and %d sends were confirmed", total, sent, ownSent)
		}
		n.Restart(stops)
		if got := n.Login(stops).All(stream, topic, 0); len(got) == 0 {
			t.Error("nothing after the restart")
		}
	})
}

// All nodes stop at the same time, as by Ctrl-C: none waits for another one that is gone.
func TestClusterStopsAtOnce(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartNodes(f, nil)
		r := n.Login(0)
		stream, topic := n.TopicOn(r, 24)
		n.Settled(stream, topic)
		began := time.Now()
		f.StopAll()
		if took := time.Since(began); took > 2*time.Second {
			t.Errorf("all nodes together took %v to stop", took)
		}
	})
}

// Nodes with different secrets, of different clusters or with the id of a node that
// runs stay apart, and say why.
func TestClusterStrangers(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartNodes(f, nil)
		for name, tt := range map[string]struct {
			change func(*server.Config)
			want   string
		}{
			"another secret":  {func(c *server.Config) { c.Cluster.Secret = strings.Repeat("x", 32) }, "secret"},
			"no secret":       {func(c *server.Config) { c.Cluster.AuthEnabled = false }, "secret"},
			"another cluster": {func(c *server.Config) { c.Cluster.Name = "other" }, "another cluster"},
			"a used ID":       {func(c *server.Config) { c.ReplicaID = 0 }, "and alive"},
		} {
			log := new(fleet.LogText)
			f.Log = slog.NewTextHandler(log, nil)
			f.Start(3, n.As(2), tt.change)
			f.Await("the refusal of a node with "+name, func() bool {
				return strings.Contains(log.String(), "refused: ") && strings.Contains(log.String(), tt.want)
			})
			f.Wipe(3)
		}
		// The cluster itself is as it was.
		r := n.Login(0)
		stream, topic := n.TopicOn(r, 3)
		r.Send(stream, topic, wire.PartitionID(1), "a")
	})
}

// A node whose metadata is behind at its start keeps the partitions that it has
// not heard of yet, and deletes those that were deleted meanwhile.
func TestClusterRestartBehind(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartNodes(f, nil)
		behind := n.Follower()
		r := n.Login(n.Leader())
		// A checkpoint of its metadata without the topics.
		n.Halt(behind)
		n.Restart(behind)
		kept, topic := n.TopicOn(r, 2)
		deleted, other := n.TopicOn(r, 2)
		for p := range uint32(2) {
			r.Send(kept, topic, wire.PartitionID(p), "a")
			r.Send(deleted, other, wire.PartitionID(p), "b")
		}
		dirs := func() int { return len(f.Glob(behind, "streams/*/topics/*/partitions/*-*/0")) }
		fleet.Eventually(t, func() bool { return dirs() >= 4 })
		before := dirs()
		n.Crash(behind)
		r.Must(&wire.DeleteStream{Stream: deleted}, nil)
		// Alone it knows only what its checkpoint says.
		n.Isolate(behind, true)
		n.Restart(behind)
		time.Sleep(5 * time.Second)
		if after := dirs(); after != before {
			t.Fatalf("%d directories of partitions before the start, %d after", before, after)
		}
		n.Isolate(behind, false)
		fleet.Eventually(t, func() bool { return dirs() == 2 && n.S[behind].Condition() == wire.NodeReady })
		q := n.Login(behind)
		for p := range uint32(2) {
			if got := q.All(kept, topic, p); !slices.Equal(got, []string{"a"}) {
				t.Fatal(got)
			}
		}
	})
}
