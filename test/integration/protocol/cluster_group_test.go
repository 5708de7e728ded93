package protocol

import (
	"slices"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

// Members sit on all nodes, and so do the primaries of their partitions: each polls and commits through its own node, what one of them is
// promised waits for the other's commit, and the members of a dead node go when its time is over.
func TestClusterGroups(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		const silence = 2 * time.Second
		n := fleet.StartNodes(f, func(c *server.Config) { c.Groups.SessionTimeout = silence })
		r := n.Login(n.Leader())
		stream, topic := r.GroupTopic(3, 4)
		for p := range uint32(3) {
			n.Move(stream, topic, p, int(p))
		}
		dead := n.Follower()
		first := n.Login((dead+1)%3).Join(stream, topic)
		for p := range uint32(3) {
			if got, ok := first.Next(p, 3, false); !ok || len(got) != 3 {
				t.Fatalf("partition %d: %v, %v", p, got, ok)
			}
		}
		second := n.Login(dead).Join(stream, topic)
		second.WantAssigned()
		first.WantAssigned(0, 1)
		if _, ok := first.Next(2, 3, false); ok {
			t.Error("a partition is polled that is on its way to another member")
		}
		first.Must(first.Store(2, 2), nil)
		fleet.Eventually(t, func() bool { got, _ := second.Assigned(); return slices.Equal(got, []uint32{2}) })
		if got, _ := second.Next(2, 9, true); !slices.Equal(got, []string{"2/3"}) {
			t.Errorf("the new owner goes on with %v", got)
		}
		first.Want(first.Store(2, 0), wire.ErrConsumerGroupPartitionNotOwned)

		n.Isolate(dead, true)
		began := time.Now()
		fleet.Eventually(t, func() bool { got, _ := first.Assigned(); return slices.Equal(got, []uint32{0, 1, 2}) })
		if took := time.Since(began); took < silence {
			t.Errorf("the members of a silent node were gone after %v", took)
		}
		fleet.Eventually(t, func() bool { _, ok := first.Next(2, 9, false); return ok })
		if got, _ := first.Next(0, 9, false); len(got) != 4 {
			t.Errorf("partition 0 goes on with %v", got)
		}
		// The node comes back: its client hears that it is no member, and can be one again.
		n.Isolate(dead, false)
		fleet.Eventually(t, func() bool {
			a := second.Do(&wire.SyncConsumerGroup{Stream: stream, Topic: topic, Group: fleet.GroupG})
			return a.Eviction != 0 || a.Code() == 0 && len(a.Body) == 0
		})
		n.Login(dead).Join(stream, topic)
		if d := first.Group(stream, topic); len(d.Members) != 2 {
			t.Errorf("group %+v", d)
		}
	})
}

// A client of Iggy 0.9 has its session on the metadata leader. When it loses that node, it rejoins elsewhere under a new client id.
func TestMembersOfALostNodeReleaseTheirPartitions(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		lose  func(n *fleet.Nodes, node int)
		limit time.Duration
	}{
		"crashed": {(*fleet.Nodes).Crash, fleet.ClientStallLimit},
		"cut off": {func(n *fleet.Nodes, node int) { n.CutLinks(true, node, (node+1)%3, (node+2)%3) }, 5 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
				n := fleet.StartNodes(f, func(*server.Config) {})
				lost := n.Leader()
				stream, topic := n.Login(lost).GroupTopic(2, 1)
				n.Login(lost).Join(stream, topic).WantAssigned(0, 1)
				began := time.Now()
				tt.lose(n, lost)
				rejoined := n.Login((lost+1)%3).Join(stream, topic)
				fleet.Eventually(t, func() bool { got, _ := rejoined.Assigned(); return len(got) == 2 })
				if took := time.Since(began); took > tt.limit {
					t.Errorf("the partitions were reassigned after %v", took)
				}
			})
		})
	}
}
