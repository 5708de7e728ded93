package storage

import (
	"crypto/rand"
	"fmt"
	"slices"
	"testing"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

func TestPassNeedsSpaceOnAQuorum(t *testing.T) {
	withArchive(t, func(t *testing.T, a *archive) {
		a.startSmall(3)
		ctx := t.Context()
		a.must(fleet.ErrorOf(a.c.EnsureTopic(ctx, "s", "t", client.TopicConfig{Partitions: 1, Compacted: true})))
		for i := range 24 {
			m := client.Message{Payload: make([]byte, 128<<10), Headers: wire.KeyHeaders(fmt.Append(nil, i%12), false)}
			_, _ = rand.Read(m.Payload)
			a.must(fleet.ErrorOf(a.c.Send(ctx, "s", "t", wire.PartitionID(0), m)))
		}
		p := a.Running[1].Catalog().KafkaTopic("s.t").Partitions[0]
		leader := int(a.Running[1].Primary(p))
		primary, followers := a.Running[leader], []int{leader%3 + 1, (leader+1)%3 + 1}
		applied := func(i int) bool { return a.Running[i].Host.Group(p.Group()).Status().Applied >= primary.CommitIndex(p) }
		for _, i := range followers {
			a.Await("the messages", func() bool { return applied(i) })
			a.Disks[i].SetCapacity(a.Disks[i].Used() + 1<<20)
		}
		a.must(a.c.UpdateTopic(ctx, "s", "t", "t", wire.Options{}.Set("segment.ms", wire.StringValue("1000"))))
		a.Await("a failed pass", func() bool { return primary.CompactionStats().Failures > 0 })
		if stats := primary.CompactionStats(); stats.WrittenBytes > 0 {
			t.Fatalf("the image fits on no follower: %+v", stats)
		}
		reported := func() bool {
			info, err := a.c.ClusterInfo(ctx, wire.GetClusterInfo{Health: true})
			a.must(err)
			return slices.ContainsFunc(info.Health.Findings, func(f wire.HealthFinding) bool {
				var missing, node int
				_, err := fmt.Sscanf(f.Problem, "compaction needs %d more bytes of disk space on n%d", &missing, &node)
				return err == nil && f.Partition.Topic == "s.t" && missing>>19 == 1 && slices.Contains(followers, node)
			})
		}
		if !reported() {
			t.Error("no health finding says that a follower lacks between 0.5 and 1 MiB")
		}

		a.Disks[followers[0]].SetCapacity(0)
		a.Await("a pass", func() bool { return primary.CompactionStats().Passes > 0 })
		a.Await("the end of the finding", func() bool { return !reported() })
		a.Await("the full follower", func() bool { return applied(followers[1]) && !a.Running[followers[1]].Host.SpaceLow() })
	})
}
