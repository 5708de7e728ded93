package cluster

import (
	"sync"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/fleet"
)

// Slow links stretch the elections of a large topic over seconds. A topic that is created after it does not wait, if a client asks for it.
func TestMetadataRequestPrioritizesElections(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n, k := fleet.StartRawKafka(f)
		for from := range n.S {
			for to := range n.S {
				f.Net.SlowDown(fleet.HostOf(from), fleet.HostOf(to), 100*time.Millisecond)
			}
		}
		var creating sync.WaitGroup
		defer creating.Wait()
		create := func(name string, partitions int32) {
			c := k.Connect(k.Seed)
			creating.Go(func() { c.Call(fleet.TopicCreation(7, partitions, name)) })
			f.Await("the topic "+name, func() bool { return n.S[0].Catalog().KafkaTopic(name) != nil })
		}
		leaderless := func(name string) (count int) {
			for _, p := range n.S[0].Catalog().KafkaTopic(name).Partitions {
				if n.S[0].Primary(p) == 0 {
					count++
				}
			}
			return count
		}
		create("idle", 800)
		create("used", 1)
		k.Eventually("a leader", func() bool {
			for node := range n.S {
				k.Seed = fleet.KafkaAddressOf(node)
				k.Metadata("used")
			}
			return leaderless("used") == 0
		})
		waiting := leaderless("idle")
		t.Logf("%d idle partitions have no leader yet", waiting)
		if waiting < 40 { // without priority, only a few stragglers remain
			t.Error("the requested topic has waited for most partitions of the idle one")
		}
	})
}
