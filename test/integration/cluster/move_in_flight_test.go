package cluster

import (
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
)

// A poll finds the end. The partition moves and gets a message before the poll's watch arrives.
func TestWatchMissesNoMessageAcrossMove(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, machines *fleet.Fleet) {
		f := fleet.StartFarTopic(machines, nil)
		f.Place(0, f.Far[1])
		f.Say(0, "a")
		entry := f.S[f.Entry]
		_, topic := entry.Machine.Catalog().Topic(f.Stream, f.Topic)
		woken := make(chan struct{}, 2)
		entry.Router.Partition(store.KeyOf(topic, topic.Partitions[0])).Watch(0, func() { woken <- struct{}{} })
		for deadline := time.After(fleet.Patience); ; {
			select {
			case <-woken:
				return
			case <-deadline:
				t.Fatal("the watch is not answered")
			case <-time.After(time.Millisecond):
				if f.S[f.Far[1]].Broker.Metrics().Parked > 0 { // parking removes a passed watch before it releases its mutex
					t.Fatal("the watch waits for a further message")
				}
			}
		}
	})
}

// The client reconnects and repeats a send, as after a lost reply, when the partition is on another node.
func TestForwardedSendIsStoredOnceAcrossMove(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, machines *fleet.Fleet) {
		f := fleet.StartFarTopic(machines, nil)
		send := f.Frame(fleet.SendTo(t, f.Stream, f.Topic, 0, "once"))
		for _, node := range []int{f.Far[0], f.Far[1], f.Entry} {
			f.Place(0, node)
			f.Reconnect()
			if code := f.Repeat(send).Code(); code != 0 {
				t.Fatalf("send to node %d: %v", node, code)
			}
		}
		f.WantPolled(fleet.PollRequest(f.Stream, f.Topic, 0, 0, 10), "once")
	})
}
