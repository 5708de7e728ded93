package server

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/wire"
)

// While the metadata and a partition each have a quorum, the partition serves the Go client, whatever happens to one node or link.
func TestGoClientIsServedDuringFaults(t *testing.T) {
	t.Parallel()
	const leader = 1
	faults := []struct {
		name   string
		inject func(r *failoverRig, node int)
	}{
		{"killed", (*failoverRig).kill},
		{"hung", (*failoverRig).hang},
		{"isolated", (*failoverRig).isolate},
		{"link to the next node cut", func(r *failoverRig, node int) { r.cutLinks(true, node, node%3+1) }},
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
				runFailoverRig(t, target.primary, func(r *failoverRig) {
					meters := r.startWorkload(target.session)
					fault.inject(r, target.node)
					time.Sleep(failoverPace)
					r.useNewClient(target.node, target.node%3+1, (target.node+1)%3+1) // its logins also change the metadata
					time.Sleep(2 * clientStallLimit)                                  // a group member trusts its assignment for 5 s
					r.expectNoStall(meters, clientStallLimit)
				})
			})
		}
	}
}

// Partitions without a primary, which the client keeps trying, do not delay the healthy partitions of their topic.
func TestGoClientIsServedBesideLeaderlessPartitions(t *testing.T) {
	t.Parallel()
	const partitions, victim = 24, 3
	for name, inject := range map[string]func(*failoverRig, int){
		"killed": (*failoverRig).kill, "hung": (*failoverRig).hang, "isolated": (*failoverRig).isolate,
	} {
		t.Run(name, func(t *testing.T) {
			runFailoverRig(t, victim, func(r *failoverRig) {
				c := r.connect(2)
				_, err := c.CreateTopic(r.ctx, "s", "single", client.TopicConfig{Partitions: partitions, ReplicationFactor: 1})
				if err != nil {
					r.t.Fatal(err)
				}
				placement, err := c.TopicPlacement(r.ctx, "s", "single")
				if err != nil {
					r.t.Fatal(err)
				}
				send := func(topic string, partition uint32) error {
					_, err := c.Send(r.ctx, "s", topic, wire.PartitionID(partition), client.Message{Payload: []byte("m")})
					return err
				}
				var healthy []uint32
				for _, p := range placement.Partitions {
					if !slices.Contains(p.Replicas, "n3") {
						healthy = append(healthy, p.ID)
						continue
					}
					r.repeat("send to a doomed partition", func(int) error { _ = send("single", p.ID); return nil })
				}
				meters := map[string]*stallMeter{
					"sends that fail over": r.repeat("send", func(int) error { return send("t", 0) }),
					"first sends": r.repeat("first send", func(i int) error {
						return send("single", healthy[i/4%len(healthy)])
					}),
					"group member": new(stallMeter),
				}
				r.running.Go(func() {
					for m, err := range c.Consumer("s", "single", "group", client.InGroup()).Messages(r.ctx) {
						if err == nil && slices.Contains(healthy, m.Partition) {
							meters["group member"].step()
						}
					}
				})
				time.Sleep(time.Second)
				inject(r, victim)
				time.Sleep(2 * clientStallLimit)
				r.expectNoStall(meters, clientStallLimit)
				delete(meters, "sends that fail over")
				r.expectNoStall(meters, time.Second)
			})
		})
	}
}

// A node that answers clients slowly, while its peers consider it alive, keeps its sessions and group members.
func TestGoClientStaysOnSlowNode(t *testing.T) {
	t.Parallel()
	for name, primary := range map[string]int{"session node": 2, "session node and primary": 3} {
		t.Run(name, func(t *testing.T) {
			runFailoverRig(t, primary, func(r *failoverRig) {
				meters := r.startWorkload(3)
				r.net.SlowDown(hostOf(3), "127.0.1.1", 2*time.Second)
				time.Sleep(10 * time.Second)
				r.expectNoStall(meters, 10*time.Second)
				if n := r.moves.Load(); n != 0 {
					r.t.Errorf("%d sessions moved", n)
				}
			})
		})
	}
}

// Without a quorum no node is better than another.
func TestGoClientKeepsSessionWithoutQuorum(t *testing.T) {
	t.Parallel()
	runFailoverRig(t, 2, func(r *failoverRig) {
		r.startWorkload(3)
		c := r.connect(3)
		r.isolate(1)
		r.isolate(2)
		time.Sleep(4 * time.Second)
		if _, err := c.Session(r.ctx); err != nil || r.moves.Load() != 0 {
			r.t.Errorf("%d sessions moved: %v", r.moves.Load(), err)
		}
	})
}

func TestGoClientWithoutRoutingLeavesIsolatedNode(t *testing.T) {
	t.Parallel()
	runFailoverRig(t, 2, func(r *failoverRig) {
		c, err := client.Connect(r.ctx, "iggy://iggy:iggy@"+hostOf(3)+":8090", client.WithDialer(r), client.WithRouting(false))
		if err != nil {
			r.t.Fatal(err)
		}
		defer c.Close()
		r.isolate(3)
		time.Sleep(2 * time.Second)
		if _, err := c.Send(r.ctx, "s", "t", wire.PartitionID(0), client.Message{Payload: []byte("m")}); err != nil {
			r.t.Error(err)
		}
	})
}

// With cluster.forwarding = false only the metadata leader accepts changes, so the session has to follow it.
func TestGoClientChangesMetadataWithoutForwarding(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		for i := 1; i <= 3; i++ {
			f.start(i, founder(i, 3), func(c *Config) { c.Cluster.Forwarding = false })
		}
		f.awaitReady()
		for i := 1; i <= 3; i++ {
			f.with(i, func(ctx context.Context, c *client.Client) error {
				ctx, cancel := context.WithTimeout(ctx, time.Second)
				defer cancel()
				_, err := c.CreateStream(ctx, fmt.Sprint("s", i))
				return err
			})
		}
	})
}
