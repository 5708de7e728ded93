package upkeep

import (
	"context"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

// headroomRefresh is the shortest time between two requests for a node's headroom.
const headroomRefresh = spacePoll / 2

// passHeadroom estimates how many bytes a pass of a partition of t could claim on this node and on a quorum. It does not wait: it uses the
// followers' last answers, and requests new ones. Unknown space sets no limit.
func (p Partition) passHeadroom(t *metadata.Topic) uint64 {
	return min(p.s.localHeadroom(), p.followersHeadroom(t))
}

func (s *Service) localHeadroom() uint64 {
	if headroom, known := s.cfg.Host.DiskHeadroom(); known {
		return headroom
	}
	return math.MaxUint64
}

func (p Partition) followersHeadroom(t *metadata.Topic) uint64 {
	s, c := p.s, p.s.compactor
	var followers []uint64
	for _, member := range t.Partitions[p.ID].Members {
		if node := cluster.NodeID(member); node != s.cfg.Peers.Self() {
			followers = append(followers, node)
		}
	}
	peers, appended := &c.headrooms, c.budget.used.Load()+c.rewritten.Load()
	if stale := peers.beginRefresh(followers, s.cfg.Clock.Mono()); len(stale) > 0 {
		s.tasks.Go(func() {
			ctx, cancel := context.WithTimeout(s.tasks.Context(), store.ReadWait)
			defer cancel()
			answers := claimSpaceCall.Among(ctx, s.cfg.Router, stale, SpaceClaim{})
			peers.endRefresh(stale, answers, appended, s.cfg.Clock.Mono())
		})
	}
	return peers.ofQuorum(followers, appended)
}

// peerHeadrooms caches the space that other nodes have available for passes. The zero value is ready to use.
type peerHeadrooms struct {
	mu     sync.Mutex
	byNode map[uint64]peerHeadroom
}

type peerHeadroom struct {
	bytes      uint64
	appended   uint64 // the total that this node had appended to compacted partitions when it asked
	known      bool   // the node answered the last request
	refreshing bool
	expires    time.Duration
}

// beginRefresh returns the nodes that the caller must ask, and then pass to endRefresh.
func (h *peerHeadrooms) beginRefresh(nodes []uint64, now time.Duration) (stale []uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.byNode == nil {
		h.byNode = map[uint64]peerHeadroom{}
	}
	for _, node := range nodes {
		if peer := h.byNode[node]; !peer.refreshing && now >= peer.expires {
			peer.refreshing = true
			h.byNode[node], stale = peer, append(stale, node)
		}
	}
	return stale
}

func (h *peerHeadrooms) endRefresh(nodes []uint64, answers map[uint64]uint64, appended uint64, now time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, node := range nodes {
		bytes, known := answers[node]
		h.byNode[node] = peerHeadroom{bytes: bytes, appended: appended, known: known, expires: now + headroomRefresh}
	}
}

// ofQuorum returns the most that enough followers have available to form a quorum with their leader. It deducts what was appended since
// their answers, because a burst can fill a disk between two of them.
func (h *peerHeadrooms) ofQuorum(followers []uint64, appended uint64) uint64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	var known []uint64
	for _, node := range followers {
		if peer := h.byNode[node]; peer.known {
			since := appended - min(appended, peer.appended)
			known = append(known, peer.bytes-min(peer.bytes, since))
		}
	}
	needed := (len(followers) + 1) / 2
	if needed == 0 || len(known) < needed {
		return math.MaxUint64
	}
	slices.Sort(known)
	return known[len(known)-needed]
}
