package cluster

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

// While the metadata and a partition each have a quorum, the partition serves the Go client, whatever happens to one node or link.
func TestGoClientIsServedDuringFaults(t *testing.T) {
	t.Parallel()
	const leader = 1
	faults := []struct {
		name   string
		inject func(r *fleet.FailoverRig, node int)
	}{
		{"killed", (*fleet.FailoverRig).Kill},
		{"hung", (*fleet.FailoverRig).Hang},
		{"isolated", (*fleet.FailoverRig).Isolate},
		{"link to the next node cut", func(r *fleet.FailoverRig, node int) { r.CutLinks(true, node, node%3+1) }},
	}
	targets := []struct {
		name                   string
		node, session, primary int
	}{
		{"session node", 3, 3, 2},
		{"metadata leader", leader, 3, 2},
		{"primary", 3, 2, 3},
		{"session node and primary", 3, 3, 3},
		{"session node and metadata leader", leader, leader, 2},
		{"primary and metadata leader", leader, 2, leader},
		{"all three", leader, leader, leader},
	}
	for i, fault := range faults {
		for j, target := range targets {
			if testing.Short() && j%len(faults) != i {
				continue
			}
			t.Run(fault.name+"/"+target.name, func(t *testing.T) {
				fleet.RunFailoverRig(t, target.primary, func(r *fleet.FailoverRig) {
					meters := r.StartWorkload(target.session)
					fault.inject(r, target.node)
					time.Sleep(fleet.FailoverPace)
					r.UseNewClient(target.node, target.node%3+1, (target.node+1)%3+1) // its logins also change the metadata
					time.Sleep(2 * fleet.ClientStallLimit)                            // a group member trusts its assignment for 5 s
					r.ExpectNoStall(meters, fleet.ClientStallLimit)
				})
			})
		}
	}
}

// Partitions without a primary, which the client keeps trying, do not delay the healthy partitions of their topic.
func TestGoClientIsServedBesideLeaderlessPartitions(t *testing.T) {
	t.Parallel()
	const partitions, victim = 24, 3
	for name, inject := range map[string]func(*fleet.FailoverRig, int){
		"killed": (*fleet.FailoverRig).Kill, "hung": (*fleet.FailoverRig).Hang, "isolated": (*fleet.FailoverRig).Isolate,
	} {
		t.Run(name, func(t *testing.T) {
			fleet.RunFailoverRig(t, victim, func(r *fleet.FailoverRig) {
				c := r.Connect(2)
				_, err := c.CreateTopic(r.Ctx, "s", "single", client.TopicConfig{Partitions: partitions, ReplicationFactor: 1})
				if err != nil {
					r.T.Fatal(err)
				}
				placement, err := c.TopicPlacement(r.Ctx, "s", "single")
				if err != nil {
					r.T.Fatal(err)
				}
				send := func(topic string, partition uint32) error {
					_, err := c.Send(r.Ctx, "s", topic, wire.PartitionID(partition), client.Message{Payload: []byte("m")})
					return err
				}
				var healthy []uint32
				for _, p := range placement.Partitions {
					if !slices.Contains(p.Replicas, "n3") {
						healthy = append(healthy, p.ID)
						continue
					}
					r.Repeat("send to a doomed partition", func(int) error { _ = send("single", p.ID); return nil })
				}
				meters := map[string]*fleet.StallMeter{
					"sends that fail over": r.Repeat("send", func(int) error { return send("t", 0) }),
					"first sends": r.Repeat("first send", func(i int) error {
						return send("single", healthy[i/4%len(healthy)])
					}),
					"group member": new(fleet.StallMeter),
				}
				r.Running.Go(func() {
					for m, err := range c.Consumer("s", "single", "group", client.InGroup()).Messages(r.Ctx) {
						if err == nil && slices.Contains(healthy, m.Partition) {
							meters["group member"].Step()
						}
					}
				})
				time.Sleep(time.Second)
				inject(r, victim)
				time.Sleep(2 * fleet.ClientStallLimit)
				r.ExpectNoStall(meters, fleet.ClientStallLimit)
				delete(meters, "sends that fail over")
				r.ExpectNoStall(meters, time.Second)
			})
		})
	}
}

// A node that answers clients slowly, while its peers consider it alive, keeps its sessions and group members.
func TestGoClientStaysOnSlowNode(t *testing.T) {
	t.Parallel()
	for name, primary := range map[string]int{"session node": 2, "session node and primary": 3} {
		t.Run(name, func(t *testing.T) {
			fleet.RunFailoverRig(t, primary, func(r *fleet.FailoverRig) {
				meters := r.StartWorkload(3)
				r.Net.SlowDown(fleet.HostOf(3), "127.0.1.1", 2*time.Second)
				time.Sleep(10 * time.Second)
				r.ExpectNoStall(meters, 10*time.Second)
				if n := r.Moves.Load(); n != 0 {
					r.T.Errorf("%d sessions moved", n)
				}
			})
		})
	}
}

// Without a quorum no node is better than another.
func TestGoClientKeepsSessionWithoutQuorum(t *testing.T) {
	t.Parallel()
	fleet.RunFailoverRig(t, 2, func(r *fleet.FailoverRig) {
		r.StartWorkload(3)
		c := r.Connect(3)
		r.Isolate(1)
		r.Isolate(2)
		time.Sleep(4 * time.Second)
		if _, err := c.Session(r.Ctx); err != nil || r.Moves.Load() != 0 {
			r.T.Errorf("%d sessions moved: %v", r.Moves.Load(), err)
		}
	})
}

func TestGoClientWithoutRoutingLeavesIsolatedNode(t *testing.T) {
	t.Parallel()
	fleet.RunFailoverRig(t, 2, func(r *fleet.FailoverRig) {
		c, err := client.Connect(r.Ctx, "iggy://iggy:iggy@"+fleet.HostOf(3)+":8090", client.WithDialer(r), client.WithRouting(false))
		if err != nil {
			r.T.Fatal(err)
		}
		defer c.Close()
		r.Isolate(3)
		time.Sleep(2 * time.Second)
		if _, err := c.Send(r.Ctx, "s", "t", wire.PartitionID(0), client.Message{Payload: []byte("m")}); err != nil {
			r.T.Error(err)
		}
	})
}

// With cluster.forwarding = false only the metadata leader accepts changes, so the session has to follow it.
func TestGoClientChangesMetadataWithoutForwarding(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		for i := 1; i <= 3; i++ {
			f.Start(i, fleet.Founder(i, 3), func(c *server.Config) { c.Cluster.Forwarding = false })
		}
		f.AwaitReady()
		for i := 1; i <= 3; i++ {
			f.With(i, func(ctx context.Context, c *client.Client) error {
				ctx, cancel := context.WithTimeout(ctx, time.Second)
				defer cancel()
				_, err := c.CreateStream(ctx, fmt.Sprint("s", i))
				return err
			})
		}
	})
}

// A surviving node takes over a partition within 3 seconds after its leader is killed, and no record is lost on any node.
func TestPartitionFailsOverAfterItsLeaderIsKilled(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		// leaderKnownTo returns the machine that leads partition 0 according to machine i, or 0 if it knows no leader.
		leaderKnownTo := func(i int) int {
			p, err := f.Running[i].Partition(t.Context(), "s.t", 0)
			if err != nil {
				return 0
			}
			return p.Leader + 1
		}
		f.Grow(3) // writes "a"
		var killed int
		f.Await("a leader of partition 0", func() bool {
			killed = leaderKnownTo(1)
			return killed != 0 && leaderKnownTo(killed) == killed
		})
		survivors := slices.Delete([]int{1, 2, 3}, killed-1, killed)

		start := time.Now()
		f.Kill(killed)
		f.Await("a new leader of partition 0", func() bool {
			leader := leaderKnownTo(survivors[0])
			return slices.Contains(survivors, leader) && leaderKnownTo(survivors[1]) == leader
		})
		elapsed := time.Since(start)
		if elapsed > 3*time.Second {
			t.Errorf("failover from node %d took %v, want at most 3s", killed, elapsed)
		}
		f.Send(survivors[0], "b")
		for _, i := range survivors {
			f.Expect(i, "a", "b")
		}

		config := fleet.Joining(1)
		if killed == 1 {
			config = fleet.First
		}
		f.Start(killed, config)
		f.Settle()
		f.Expect(killed, "a", "b")
	})
}
