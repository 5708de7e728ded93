package presence

import (
	"testing"
	"time"
)

// A removed node's goodbye can arrive after it was forgotten. It must not count against the next node with that ID.
func TestGoodbyeOfARemovedNodeIsNotInherited(t *testing.T) {
	table := New(0, Config{Node: 1, Shards: 1, Tick: time.Millisecond, ElectionTicks: 10})
	table.Connected(0, Peer{Node: 2, Directory: [16]byte{1}, Starts: 3, Shards: 1})
	table.Forget(2)
	table.Left(0, 2)
	table.Connected(0, Peer{Node: 2, Directory: [16]byte{2}, Starts: 1, Shards: 1})
	if table.node(2).left {
		t.Error("the new node counts as shut down")
	}
}
