package server

import (
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
)

// Whichever node leads the metadata, one of the three cuts separates it from another.
func TestOneCutLinkIsRelayed(t *testing.T) {
	t.Parallel()
	t.Run("dropped", func(t *testing.T) { testLinkIsRelayed(t, func(f *fleet, on bool, a, b int) { f.cutLinks(on, a, b) }) })
	t.Run("rejected", func(t *testing.T) {
		testLinkIsRelayed(t, func(f *fleet, on bool, a, b int) { f.net.Reject(hostOf(a), hostOf(b), on) })
	})
}

func testLinkIsRelayed(t *testing.T, cut func(f *fleet, on bool, a, b int)) {
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		led := f.startWithTopic(client.TopicConfig{Partitions: 3, ReplicationFactor: 1})
		for _, pair := range [][2]int{{1, 2}, {2, 3}, {3, 1}} {
			before := f.loginFrames011(pair[0])
			cut(f, true, pair[0], pair[1])
			began := time.Now()
			if last, _ := before.persist(before.sendRequest(led[pair[1]][0])); !last.ok() {
				t.Fatalf("send across the cut %v: %v", pair, last)
			}
			for i, node := range pair {
				c := f.loginFrames011(node)
				if last, _ := c.persist(framePoll(led[pair[1-i]][0], true)); !last.ok() {
					t.Fatalf("poll across the cut %v: %v", pair, last)
				}
			}
			if took := time.Since(began); took > stallBound {
				t.Errorf("the cut %v stalled clients for %v", pair, took)
			}
			cut(f, false, pair[0], pair[1])
			time.Sleep(8 * time.Second) // virtual: the link is direct again, and can carry the next relay
		}
	})
}
