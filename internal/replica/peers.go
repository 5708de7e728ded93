package replica

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/internal/replica/presence"
	"github.com/whippetmq/whippet/internal/storage/nodedir"
)

// Peer is what another node says of itself when a link from it comes up.
type Peer struct {
	Node      uint64
	Directory [16]byte // nodedir.Identity of its data directory
	Starts    uint64
	Suspect   bool   // it may have lost what it acknowledged
	Shards    int    // its Host.Shards
	Run       uint64 // nodedir.Identity.Run
}

// Controls is what a Transport implements besides Send when it carries control frames: heartbeats of many groups in one
// frame, pings, their answers, and the goodbye of a node that stops. Without it groups work, but every group beats for
// itself, none ever sleeps, and every VerifyLeader costs a round trip.
type Controls = presence.Links

// others is the part of a Host that concerns the other nodes.
type others struct {
	controls Controls // nil = the transport has none
	leaving  atomic.Bool
	frozen   atomic.Bool  // the metadata applies nothing any more, see newer.go
	left     atomic.Int64 // shards that noticed

	conditions  conditions
	spaceLevels [len(conditions{}.byNode)]atomic.Uint32 // a nodedir.Class for each node ID
	windows     [len(conditions{}.byNode)]peerWindows

	alive struct {
		sync.Mutex
		answered map[uint64]time.Duration // by node: its newest sign of life, see Host.answered
		runs     map[uint64]uint64        // by node: Peer.Run of its newest link
		departed map[uint64]bool          // by node: that run has announced its shutdown
		returned map[uint64]time.Duration // by node, including this one: when a process took the place of an earlier one
		regained time.Duration            // when this node started, or last heard from a peer that was not alive
	}

	outOfSync OutOfSync
}

func (h *Host) openOthers() {
	h.controls, _ = h.cfg.Transport.(Controls)
	h.alive.answered, h.alive.runs = map[uint64]time.Duration{}, map[uint64]uint64{}
	h.alive.departed, h.outOfSync.changed = map[uint64]bool{}, make(chan struct{}, 1)
	h.outOfSync.clock, h.alive.regained = h.cfg.Clock, h.cfg.Clock.Mono()
	if h.alive.returned = map[uint64]time.Duration{}; h.dir.Identity().Starts > 1 {
		h.noteOwnReturn()
	}
}

// Shards is the number of shards for partitions.
func (h *Host) Shards() int { return h.cfg.Shards }

// Control takes a control frame of another node. body is only read during the call. Frames and messages of one connection must be
// handed over in the order in which they arrived.
func (h *Host) Control(from uint64, kind uint8, number uint16, body []byte) {
	if h.controls == nil || int(number) >= len(h.shards) || from == h.cfg.NodeID {
		return
	}
	switch kind {
	case presence.KindHeartbeats, presence.KindAnswer:
		c := &frameControl{}
		if err := c.Decode(from, kind, body); err != nil {
			h.cfg.Logger.Warn("control frame dropped", "node", from, "kind", kind, "bytes", len(body), "error", err)
			return
		}
		h.shards[number].inbox.putControl(c, c.Urgent())
	case presence.KindGoodbye:
		h.cfg.Logger.Info("peer is shutting down", "node", from)
		h.alive.Lock()
		h.alive.departed[from] = true
		h.alive.Unlock()
		h.doOnShards(func(s *shard) {
			for _, g := range s.groups {
				g.cancelTransfer(from)
			}
			s.presence.Left(h.cfg.Clock.Mono(), from)
		})
	}
}

// Connected says that a link from a node came up, before anything that arrives on it is handed over.
func (h *Host) Connected(p Peer) {
	if p.Node == h.cfg.NodeID || p.Shards <= 0 {
		return
	}
	h.countHandshake(p)
	h.doOnShards(func(s *shard) {
		for _, g := range s.groups {
			g.restartCopy(p.Node)
		}
		s.presence.Connected(h.cfg.Clock.Mono(), presence.Peer{Node: p.Node, Directory: p.Directory, Starts: p.Starts, Shards: p.Shards})
	})
}

// Lost says that messages to a node were or may have been lost, so that the leaders here send them again. It is no sign that
// the node is dead.
func (h *Host) Lost(node uint64) {
	h.doOnShards(func(s *shard) {
		for _, g := range s.ticking { // the others have nothing in flight
			g.reportUnreachable(node)
		}
	})
}

// Dropped is Lost for the appends of one group.
func (h *Host) Dropped(node uint64, id GroupID) {
	h.shardOf(id).do(func(s *shard) {
		if at, found := slices.BinarySearchFunc(s.groups, id, compareGroup); found {
			s.groups[at].reportUnreachable(node)
		}
	})
}

// ForgetPeer drops what is known of a node that was removed from the cluster.
func (h *Host) ForgetPeer(node uint64) {
	h.alive.Lock()
	delete(h.alive.answered, node)
	delete(h.alive.runs, node)
	delete(h.alive.returned, node)
	h.alive.Unlock()
	h.doOnShards(func(s *shard) { s.presence.Forget(node) })
}

// Alive reports whether a node has answered within the last election timeout; always true for this one. An answer may be to an
// old ping, so nothing that needs a lease may rely on it.
func (h *Host) Alive(node uint64) bool {
	if node == h.cfg.NodeID {
		return true
	}
	h.alive.Lock()
	at, ever := h.alive.answered[node]
	h.alive.Unlock()
	return ever && h.cfg.Clock.Mono()-at < h.cfg.electionTimeout()
}

// DownFor reports whether a peer is known to have been down for a period. The period restarts whenever another peer becomes alive: this
// node may have been the one that was down or cut off, and its links return one at a time.
func (h *Host) DownFor(node uint64, period time.Duration) bool {
	h.alive.Lock()
	defer h.alive.Unlock()
	return node != h.cfg.NodeID && h.cfg.Clock.Mono()-max(h.alive.answered[node], h.alive.regained) >= period
}

// Departed reports whether a peer has announced its shutdown. It stays alive for a moment, to vote and to finish its requests.
func (h *Host) Departed(node uint64) bool {
	h.alive.Lock()
	defer h.alive.Unlock()
	return h.alive.departed[node]
}

// JustRestarted reports whether the leaders may not have found and announced yet which of a restarted node's replicas are out of sync.
func (h *Host) JustRestarted(node uint64) bool {
	h.alive.Lock()
	defer h.alive.Unlock()
	at, returned := h.alive.returned[node]
	return returned && h.cfg.Clock.Mono()-at < 3*h.cfg.electionTimeout()/2
}

func (h *Host) noteOwnReturn() {
	h.alive.Lock()
	defer h.alive.Unlock()
	h.alive.returned[h.cfg.NodeID] = h.cfg.Clock.Mono()
}

// answered notes a sign of life. One that a slow link has delayed counts as if it had taken a quarter of the election timeout.
func (h *Host) answered(node uint64, sent time.Duration) {
	sent = max(sent, h.cfg.Clock.Mono()-h.cfg.electionTimeout()/4)
	h.alive.Lock()
	defer h.alive.Unlock()
	h.recordAnswer(node, sent)
}

// recordAnswer requires h.alive to be locked.
func (h *Host) recordAnswer(node uint64, sent time.Duration) {
	at, ever := h.alive.answered[node]
	if now := h.cfg.Clock.Mono(); !ever || now-at >= h.cfg.electionTimeout() {
		h.alive.regained = now
	}
	h.alive.answered[node] = max(sent, at)
}

// countHandshake takes the first handshake of a process for an answer, because its first real one arrives up to three ticks later. Later
// handshakes do not count: a process whose shards hang can still reconnect.
func (h *Host) countHandshake(p Peer) {
	h.alive.Lock()
	defer h.alive.Unlock()
	if run, known := h.alive.runs[p.Node]; !known || run != p.Run {
		h.alive.runs[p.Node] = p.Run
		h.recordAnswer(p.Node, h.cfg.Clock.Mono())
		if delete(h.alive.departed, p.Node); known {
			h.alive.returned[p.Node] = h.cfg.Clock.Mono()
		}
	}
}

// leave transfers the leaderships before the host closes, unless that was already done.
func (h *Host) leave(ctx context.Context) {
	if h.controls == nil || h.cfg.Manual || h.leaving.Load() || ctx.Err() != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 2*h.cfg.electionTimeout())
	defer cancel()
	if left, err := h.HandOver(ctx); err != nil {
		h.cfg.Logger.Warn("leadership transfer failed for some groups during shutdown", "groups", left, "error", err)
	}
}

// Suspect reports whether this node knows that it may have lost acknowledged data. It says so in its hello.
func (h *Host) Suspect() bool { return h.dir.Suspects.Any() }

// AdmitPeer checks that a node is the one known under its ID, and records it durably. It must be called for every hello, in both
// directions, before any message of that node is processed. An error rejects the connection; nodedir.ErrOutdated must be reported to the
// rejected node. Any goroutine.
func (h *Host) AdmitPeer(p Peer) error {
	return h.dir.Peers.Admit(p.Node, nodedir.Identity{Directory: p.Directory, Starts: p.Starts, Run: p.Run}, p.Suspect)
}

// Self returns what this node sends in every hello. It changes when the node turns out to be outdated, and when it has recovered.
// Any goroutine.
func (h *Host) Self() Peer {
	id := h.dir.Identity()
	return Peer{Node: h.cfg.NodeID, Directory: id.Directory, Starts: id.Starts, Run: id.Run, Suspect: h.Suspect(), Shards: h.cfg.Shards}
}

// Outdated must be called when another node rejected a hello with the given directory ID as outdated: this directory was emptied or is an
// old copy. All replicas of the node become suspect and lose their votes, and the node takes a new directory ID, which the others accept.
// The change is durable when it returns nil.
func (h *Host) Outdated(directory [16]byte) error {
	renewed, err := h.dir.Renew(directory)
	if renewed {
		h.noteOwnReturn()
		h.doOnShards(func(s *shard) {
			for _, g := range s.groups {
				if g.phase != phaseFenced {
					g.guard(func(g *Group) { g.markSuspect(allLost, "peers have seen a newer state of this node's data directory") })
				}
			}
		})
	}
	return err
}
