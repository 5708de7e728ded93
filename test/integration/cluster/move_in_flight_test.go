package server

import (
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/node/store"
)

// A poll finds the end. The partition moves and gets a message before the poll's watch arrives.
func TestWatchMissesNoMessageAcrossMove(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, machines *fleet) {
		f := startFarTopic(machines, nil)
		f.place(0, f.far[1])
		f.say(0, "a")
		entry := f.s[f.entry]
		_, topic := entry.Machine.Catalog().Topic(f.stream, f.topic)
		woken := make(chan struct{}, 2)
		entry.Router.Partition(store.KeyOf(topic, topic.Partitions[0])).Watch(0, func() { woken <- struct{}{} })
		for deadline := time.After(patience); ; {
			select {
			case <-woken:
				return
			case <-deadline:
				t.Fatal("the watch is not answered")
			case <-time.After(time.Millisecond):
				if f.s[f.far[1]].Broker.Metrics().Parked > 0 { // parking removes a passed watch before it releases its mutex
					t.Fatal("the watch waits for a further message")
				}
			}
		}
	})
}

// The client reconnects and repeats a send, as after a lost reply, when the partition is on another node.
func TestForwardedSendIsStoredOnceAcrossMove(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, machines *fleet) {
		f := startFarTopic(machines, nil)
		send := f.frame(sendTo(t, f.stream, f.topic, 0, "once"))
		for _, node := range []int{f.far[0], f.far[1], f.entry} {
			f.place(0, node)
			f.reconnect()
			if code := f.repeat(send).code(); code != 0 {
				t.Fatalf("send to node %d: %v", node, code)
			}
		}
		f.wantPolled(pollRequest(f.stream, f.topic, 0, 0, 10), "once")
	})
}
