package replica

import (
	"go.etcd.io/raft/v3/raftpb"

	"github.com/whippetmq/whippet/internal/base/memory"
)

// Raft's flow control is per group: each may have maxInflightBytes on its way to a follower. This file bounds the sum over the groups of a
// shard, at both ends.

// trickleBytes is what a group may still read for its followers when the shard's budget is used up, so that none stands still.
const trickleBytes = 64 << 10

// readBudget counts what a shard has read from logs for followers since its messages last left. When a node is back after a while, all
// groups read for it at once, although its link queues only so much and drops the rest.
type readBudget struct {
	used  int64
	epoch uint64
}

func (b *readBudget) reset() { b.used, b.epoch = 0, b.epoch+1 }

// sendable is how many bytes raft may read from the log for its next append. With 0 it sends no entries, and asks again when the follower
// answers.
func (s *storage) sendable() int {
	b := &s.g.shard.reads
	first := s.readEpoch != b.epoch
	s.readEpoch = b.epoch
	switch budget := s.g.host.cfg.Memory[memory.Links].Part; {
	case b.used < budget:
		return maxSizePerMsg
	case first && b.used < 2*budget: // a read returns at least one entry, of any size
		return trickleBytes
	}
	return 0
}

// shedsAppend reports whether a follower drops an append, which the leader then sends again. It does while earlier ones wait for the disk
// and that is full, or so slow that the shard holds more unwritten entries than its own requests and one inbox account for.
func (g *Group) shedsAppend(m *raftpb.Message) bool {
	if len(m.Entries) == 0 || g.jobs.len() == 0 {
		return false
	}
	accounts, cache := g.host.cfg.Memory, g.shard.cache.Stats()
	if !g.stalled && cache.Bytes-cache.Limit <= accounts[memory.Queues].Part+accounts[memory.Inbox].Part {
		return false
	}
	accounts[memory.Inbox].Refuse()
	return true
}
