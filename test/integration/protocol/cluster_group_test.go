package server

import (
	"slices"
	"testing"
	"time"

	"github.com/whippetmq/whippet/wire"
)

// Members sit on all nodes, and so do the primaries of their partitions: each polls and commits through its own node, what one of them is
// promised waits for the other's commit, and the members of a dead node go when its time is over.
func TestClusterGroups(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		const silence = 2 * time.Second
		n := startNodes(f, func(c *Config) { c.Groups.SessionTimeout = silence })
		r := n.login(n.leader())
		stream, topic := r.groupTopic(3, 4)
		for p := range uint32(3) {
			n.move(stream, topic, p, int(p))
		}
		dead := n.follower()
		first := n.login((dead+1)%3).join(stream, topic)
		for p := range uint32(3) {
			if got, ok := first.next(p, 3, false); !ok || len(got) != 3 {
				t.Fatalf("partition %d: %v, %v", p, got, ok)
			}
		}
		second := n.login(dead).join(stream, topic)
		second.wantAssigned()
		first.wantAssigned(0, 1)
		if _, ok := first.next(2, 3, false); ok {
			t.Error("a partition is polled that is on its way to another member")
		}
		first.must(first.store(2, 2), nil)
		eventually(t, func() bool { got, _ := second.assigned(); return slices.Equal(got, []uint32{2}) })
		if got, _ := second.next(2, 9, true); !slices.Equal(got, []string{"2/3"}) {
			t.Errorf("the new owner goes on with %v", got)
		}
		first.want(first.store(2, 0), wire.ErrConsumerGroupPartitionNotOwned)

		n.isolate(dead, true)
		began := time.Now()
		eventually(t, func() bool { got, _ := first.assigned(); return slices.Equal(got, []uint32{0, 1, 2}) })
		if took := time.Since(began); took < silence {
			t.Errorf("the members of a silent node were gone after %v", took)
		}
		eventually(t, func() bool { _, ok := first.next(2, 9, false); return ok })
		if got, _ := first.next(0, 9, false); len(got) != 4 {
			t.Errorf("partition 0 goes on with %v", got)
		}
		// The node comes back: its client hears that it is no member, and can be one again.
		n.isolate(dead, false)
		eventually(t, func() bool {
			a := second.do(&wire.SyncConsumerGroup{Stream: stream, Topic: topic, Group: groupG})
			return a.eviction != 0 || a.code() == 0 && len(a.body) == 0
		})
		n.login(dead).join(stream, topic)
		if d := first.group(stream, topic); len(d.Members) != 2 {
			t.Errorf("group %+v", d)
		}
	})
}

// A client of Iggy 0.9 has its session on the metadata leader. When it loses that node, it rejoins elsewhere under a new client id.
func TestMembersOfALostNodeReleaseTheirPartitions(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		lose  func(n *nodes, node int)
		limit time.Duration
	}{
		"crashed": {(*nodes).crash, clientStallLimit},
		"cut off": {func(n *nodes, node int) { n.cutLinks(true, node, (node+1)%3, (node+2)%3) }, 5 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, f *fleet) {
				n := startNodes(f, func(*Config) {})
				lost := n.leader()
				stream, topic := n.login(lost).groupTopic(2, 1)
				n.login(lost).join(stream, topic).wantAssigned(0, 1)
				began := time.Now()
				tt.lose(n, lost)
				rejoined := n.login((lost+1)%3).join(stream, topic)
				eventually(t, func() bool { got, _ := rejoined.assigned(); return len(got) == 2 })
				if took := time.Since(began); took > tt.limit {
					t.Errorf("the partitions were reassigned after %v", took)
				}
			})
		})
	}
}
