package cluster

import (
	"slices"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

func TestClusterRoster(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartNodes(f, nil)
		lead := n.Leader()
		for i := range n.S {
			r := n.Login(i)
			fleet.Eventually(t, func() bool {
				var roster wire.Roster
				r.Must(&wire.GetClusterMetadata{}, &roster)
				if roster.Name != "test" || len(roster.Nodes) != 3 {
					t.Fatalf("%+v", roster)
				}
				for k, node := range roster.Nodes {
					if node.Name != n.Roster[k].Name || node.TCP != n.Roster[k].Ports.TCP || node.IP != n.Roster[k].Host {
						t.Fatalf("%+v", node)
					}
					if (node.Role == wire.RoleLeader) != (k == lead) || node.Status != wire.StatusHealthy {
						return false
					}
				}
				return true
			})
		}
		// A node that is gone is told so.
		gone := (lead + 1) % 3
		n.Halt(gone)
		r := n.Login(lead)
		fleet.Eventually(t, func() bool {
			var roster wire.Roster
			r.Must(&wire.GetClusterMetadata{}, &roster)
			return roster.Nodes[gone].Status == wire.StatusUnreachable && roster.Nodes[lead].Role == wire.RoleLeader
		})
	})
}

// Everything works on every node: sign-in, metadata, sends, polls, offsets.
func TestClusterEveryNodeServes(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartNodes(f, nil)
		for i := range n.S {
			r := n.Login(i)
			stream, topic := n.TopicOn(r, 2)
			for p := range uint32(2) {
				for k, text := range []string{"a", "b", "c"} {
					if c := r.Send(stream, topic, wire.PartitionID(p), text); c.BaseOffset != uint64(k) || c.PartitionID != p {
						t.Fatalf("node %d: %+v", i, c)
					}
				}
				// On the same session at once, and on every other node.
				if got, _ := r.Poll(fleet.PollRequest(stream, topic, p, 0, 10)); !slices.Equal(got, []string{"a", "b", "c"}) {
					t.Fatalf("node %d, partition %d: %q", i, p, got)
				}
				last := fleet.PollRequest(stream, topic, p, 0, 1)
				last.Strategy = wire.PollingStrategy{Kind: wire.StrategyLast}
				if got, _ := r.Poll(last); !slices.Equal(got, []string{"c"}) {
					t.Fatalf("node %d, partition %d: last %q", i, p, got)
				}
				for k := range n.S {
					q := n.Login(k)
					if got, _ := q.Poll(fleet.PollRequest(stream, topic, p, 0, 10)); !slices.Equal(got, []string{"a", "b", "c"}) {
						t.Fatalf("node %d, partition %d: %q on node %d", i, p, got, k)
					}
					_ = q.Conn.Close()
				}
				cons := wire.SingleConsumer(wire.ID(7))
				r.Must(&wire.StoreConsumerOffset{Consumer: cons, Stream: stream, Topic: topic, Partition: wire.SomePartition(p), Offset: 1}, nil)
				get := &wire.GetConsumerOffset{Consumer: cons, Stream: stream, Topic: topic, Partition: wire.SomePartition(p)}
				var o wire.OffsetReply
				if r.Must(get, &o); o.StoredOffset != 1 || o.CurrentOffset != 2 {
					t.Fatalf("node %d: %+v", i, o)
				}
				next := fleet.PollRequest(stream, topic, p, 0, 10)
				next.Consumer, next.Strategy, next.AutoCommit = cons, wire.PollingStrategy{Kind: wire.StrategyNext}, true
				if got, _ := r.Poll(next); !slices.Equal(got, []string{"c"}) {
					t.Fatalf("node %d: next %q", i, got)
				}
				if r.Must(get, &o); o.StoredOffset != 2 {
					t.Fatalf("node %d: %+v", i, o)
				}
				r.Must(&wire.DeleteConsumerOffset{Consumer: cons, Stream: stream, Topic: topic, Partition: wire.SomePartition(p)}, nil)
				r.Want(&wire.DeleteConsumerOffset{Consumer: cons, Stream: stream, Topic: topic, Partition: wire.SomePartition(p)},
					wire.ErrConsumerOffsetNotFound)
			}
			r.Must(&wire.DeleteTopic{Stream: stream, Topic: topic}, nil)
			r.Want(&wire.SendMessages{Stream: stream, Topic: topic, Partitioning: wire.PartitionID(0), Batch: fleet.Batch(t, "x")},
				wire.ErrResourceNotFound)
			r.Must(&wire.LogoutUser{}, nil)
			r.Want(&wire.GetStreams{}, wire.ErrUnauthenticated)
		}
	})
}

// New partitions are spread; with placement "leader" they are where the metadata is.
func TestClusterPlacement(t *testing.T) {
	t.Parallel()
	t.Run("spread", func(t *testing.T) {
		fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
			n := fleet.StartNodes(f, nil)
			r := n.Login(1)
			before := time.Now()
			stream, topic := n.TopicOn(r, 6)
			if took := time.Since(before); took > fleet.Promptly {
				t.Errorf("a topic is there after %v", took)
			}
			count := [3]int{}
			for _, at := range n.Settled(stream, topic) {
				count[at]++
			}
			if count != [3]int{2, 2, 2} {
				t.Fatal(count)
			}
		})
	})
	t.Run("leader", func(t *testing.T) {
		fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
			n := fleet.StartNodes(f, func(c *server.Config) { c.Cluster.Placement = "leader" })
			r := n.Login(1)
			stream, topic := n.TopicOn(r, 6)
			lead := n.Leader()
			for p, at := range n.Settled(stream, topic) {
				if at != lead {
					t.Errorf("partition %d on node %d, the leader is %d", p, at, lead)
				}
			}
		})
	})
}

// A topic that is made while a node is away can be written to at once, also the
// partitions that are to be that node's.
func TestClusterTopicWithoutANode(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartNodes(f, nil)
		gone := n.Follower()
		n.Halt(gone)
		r := n.Login(n.Leader())
		// Both others have to know: whoever takes the partition for somebody else's waits for an election.
		fleet.Eventually(t, func() bool {
			for i, s := range n.S {
				if i != gone && s.Mesh.Node(uint64(gone+1)).Responds() {
					return false
				}
			}
			return true
		})
		stream, topic := r.NewTopic(3)
		for p := range uint32(3) {
			began := time.Now()
			r.Send(stream, topic, wire.PartitionID(p), "x")
			if took := time.Since(began); took > fleet.Promptly {
				t.Errorf("the first send to partition %d took %v", p, took)
			}
		}
		n.Restart(gone)
		led := n.Settled(stream, topic)
		if slices.Contains(led, gone) {
			t.Errorf("a node leads that was away: %v", led)
		}
	})
}
