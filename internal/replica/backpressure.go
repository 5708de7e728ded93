package replica

import (
	"go.etcd.io/raft/v3/raftpb"

	"github.com/whippetmq/whippet/internal/base/memory"
)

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
