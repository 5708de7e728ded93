package presence

import (
	"log/slog"
	"testing"
	"time"
)

type idleLinks struct{}

func (idleLinks) Control(uint64, uint8, uint16, []byte) bool { return true }

// Otherwise the followers of a metadata leader that fails before its first heartbeat are left to Raft's random timeouts and split votes.
func TestSilenceCountsFromTheFirstLink(t *testing.T) {
	table := New(0, Config{
		Node: 1, Shards: 1, Tick: time.Second, ElectionTicks: 10, Links: idleLinks{}, Logger: slog.New(slog.DiscardHandler),
	})
	table.Connected(0, Peer{Node: 2, Starts: 1, Shards: 1})
	table.Tick(9*time.Second, 9)
	if table.node(2).from[0].down {
		t.Fatal("the node counts as down before the election timeout")
	}
	table.Tick(10*time.Second, 1)
	if !table.node(2).from[0].down {
		t.Error("the node does not count as down after the election timeout")
	}
}
