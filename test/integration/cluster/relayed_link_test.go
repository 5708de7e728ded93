package cluster

import (
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
)

// Whichever node leads the metadata, one of the three cuts separates it from another.
func TestOneCutLinkIsRelayed(t *testing.T) {
	t.Parallel()
	t.Run("dropped", func(t *testing.T) {
		testLinkIsRelayed(t, func(f *fleet.Fleet, on bool, a, b int) { f.CutLinks(on, a, b) })
	})
	t.Run("rejected", func(t *testing.T) {
		testLinkIsRelayed(t, func(f *fleet.Fleet, on bool, a, b int) { f.Net.Reject(fleet.HostOf(a), fleet.HostOf(b), on) })
	})
}

func testLinkIsRelayed(t *testing.T, cut func(f *fleet.Fleet, on bool, a, b int)) {
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		led := f.StartWithTopic(client.TopicConfig{Partitions: 3, ReplicationFactor: 1})
		for _, pair := range [][2]int{{1, 2}, {2, 3}, {3, 1}} {
			before := f.LoginFrames011(pair[0])
			cut(f, true, pair[0], pair[1])
			began := time.Now()
			if last, _ := before.Persist(before.SendRequest(led[pair[1]][0])); !last.Ok() {
				t.Fatalf("send across the cut %v: %v", pair, last)
			}
			for i, node := range pair {
				c := f.LoginFrames011(node)
				if last, _ := c.Persist(fleet.FramePoll(led[pair[1-i]][0], true)); !last.Ok() {
					t.Fatalf("poll across the cut %v: %v", pair, last)
				}
			}
			if took := time.Since(began); took > fleet.StallBound {
				t.Errorf("the cut %v stalled clients for %v", pair, took)
			}
			cut(f, false, pair[0], pair[1])
			time.Sleep(8 * time.Second) // virtual: the link is direct again, and can carry the next relay
		}
	})
}
