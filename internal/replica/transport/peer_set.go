package transport

import (
	"cmp"
	"fmt"

	"github.com/whippetmq/whippet/internal/base/memory"
)

// peer returns nil if the node is not a peer.
func (t *Transport) peer(node uint64) *peer { return (*t.peers.Load())[node] }

// linkTo returns nil if no link to the node is up.
func (t *Transport) linkTo(node uint64) *link {
	if p := t.peer(node); p != nil {
		return p.link.Load()
	}
	return nil
}

// SetPeers replaces the set of peers. It cuts all connections of a peer that is gone, or whose ID now has another occupant. A peer with a
// new address is dialed again, unless it is alive on its present link.
func (t *Transport) SetPeers(peers []Peer) error {
	wanted := make(map[uint64]Peer, len(peers))
	for _, p := range peers {
		if _, twice := wanted[p.NodeID]; twice || p.NodeID == 0 || p.NodeID == t.hello.NodeID {
			return fmt.Errorf("transport: node ID %d of peer %q is zero, this node's own, or a duplicate", p.NodeID, p.Name)
		}
		wanted[p.NodeID] = p
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.queueBytes.Store(cmp.Or(t.cfg.QueueBytes, t.cfg.Memory[memory.Links].Divide(len(peers))))
	former, next := *t.peers.Load(), make(map[uint64]*peer, len(wanted))
	for id, w := range wanted {
		if p := former[id]; p != nil && p.joined == w.Joined {
			next[id] = p
		} else {
			next[id] = newPeer(t, w)
		}
	}
	t.peers.Store(&next) // before any link starts, because handshakes are checked against this table
	for id, p := range former {
		if next[id] != p {
			p.cancel()
			delete(t.known, id)
		}
	}
	for id, p := range next {
		w := wanted[id]
		if former[id] != p {
			if t.started && t.ctx.Err() == nil {
				t.wg.Go(p.run)
			}
		} else if before := p.listing.Swap(&w); before.Address != w.Address && (t.cfg.Alive == nil || !t.cfg.Alive(id)) {
			p.redial()
		}
	}
	return nil
}

// queued returns the bytes that wait for all peers.
func (t *Transport) queued() (bytes int64) {
	for _, p := range *t.peers.Load() {
		if l := p.link.Load(); l != nil {
			for _, c := range l.all {
				bytes += c.queued()
			}
		}
	}
	return bytes
}

// RemovalReported reports whether a peer refused the last dial with ReasonRemoved. That precedes authentication, so it is only a hint.
func (t *Transport) RemovalReported(by uint64) bool {
	p := t.peer(by)
	return p != nil && p.saysRemoved.Load()
}
