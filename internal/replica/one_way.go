package replica

import (
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/whippetmq/whippet/internal/replica/membership"
)

// OneWayLinks is implemented by a Transport that can tell when a peer gets this node's messages, but its own do not arrive.
type OneWayLinks interface {
	OneWay(node uint64) bool
}

// stepDownIfDeaf ends a leadership whose followers still get heartbeats, but cannot answer. Raft would take up to two election timeouts to
// notice that, and the followers two more.
func (g *Group) stepDownIfDeaf() {
	links, ok := g.host.cfg.Transport.(OneWayLinks)
	if !ok || g.state != raft.StateLeader {
		return
	}
	members, heard, deaf := g.members.Load(), 1, false
	for _, id := range members.OtherVoters() {
		if node := membership.Node(id); g.presence.Up(node) {
			heard++
		} else if links.OneWay(node) {
			deaf = true
		}
	}
	if deaf && heard < members.Quorum() {
		g.presence.AnnounceStepDown()
		// Raft steps down unless a quorum has answered since the previous check. It takes this message only from a local sender.
		_ = g.rn.Step(&raftpb.Message{Type: raftpb.MsgCheckQuorum.Enum(), From: new(raft.LocalAppendThread)})
	}
}
