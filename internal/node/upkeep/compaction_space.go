package upkeep

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/whippetmq/whippet/internal/base/task"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/compaction"
	"github.com/whippetmq/whippet/wire"
)

// A part of an image cannot be deleted, so a pass first claims the space for all of it on its own node and on a quorum. Claims keep the
// passes of different primaries from counting on the same space. They hold back only sends to compacted topics.
//
// A minority without space does not prevent a pass, which is the only way to free it: such a follower deletes what its leader has deleted.

const (
	claimRenewal  = time.Second
	claimLifetime = 30 * time.Second // ends the claim of a node that has restarted, or could not release it
)

var errUnansweredClaim = errors.New("too few followers have reported their disk space: check `whippet cluster health`")

// errSpaceTaken interrupts a pass. The next one measures what is left of it, which is less than the claim.
var errSpaceTaken = errors.New("other writes have taken the disk space of the pass")

// ShortageError means that a node has refused the claim of a pass. It wraps compaction.ErrNoSpace.
type ShortageError struct {
	Node              uint64
	Needed, Available uint64 // bytes
}

func (e *ShortageError) Error() string {
	return fmt.Sprintf("%v: the pass needs %d bytes, and %d are available on the node with replica id %d",
		e.Unwrap(), e.Needed, e.Available, e.Node-1)
}

func (e *ShortageError) Unwrap() error { return compaction.ErrNoSpace }

// SpaceClaim asks a node for the disk space of another node's pass, or of its own. A node runs one pass at a time.
type SpaceClaim struct {
	Node  uint64 // 0 only asks for the headroom, including what is claimed
	Bytes uint64 // that are still to be written; 0 releases the claim
}

var claimSpaceCall = route.NodeCall[SpaceClaim, uint64]{Code: cluster.CodeClaimSpace, Effect: command.Idempotent}

// claimSpace returns how many bytes are available to a claim, and grants it if that is enough. They include the part of the node's reserve
// that is meant for deletions, since a pass is the only way to free the space of a compacted topic.
func (s *Service) claimSpace(c SpaceClaim) (available uint64) {
	if c.Node == 0 {
		return s.localHeadroom()
	}
	defer task.Signal(s.compactor.wake)
	s.spaceClaims.expire(s.cfg.Clock.Mono(), func(node uint64) bool { return s.cfg.Peers.Node(node).Responds() })
	return s.spaceClaims.claim(c, s.localHeadroom(), s.cfg.Clock.Mono())
}

// claimedSpace returns how many bytes the running passes may still write to this node, and how many they were granted at their start.
func (s *Service) claimedSpace() (claimed, granted uint64) {
	t := &s.spaceClaims
	t.expire(s.cfg.Clock.Mono(), func(node uint64) bool { return s.cfg.Peers.Node(node).Responds() })
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, c := range t.byNode {
		claimed, granted = claimed+c.bytes, granted+c.initial
	}
	return claimed, granted
}

// spaceClaims are the claims that a node has granted. The zero value is ready to use.
type spaceClaims struct {
	mu     sync.Mutex
	byNode map[uint64]grantedClaim
}

type grantedClaim struct {
	bytes, initial uint64
	expires        time.Duration
}

// expire drops old claims, and those of nodes that are down: the new primary needs their space to resume the pass.
func (t *spaceClaims) expire(now time.Duration, alive func(node uint64) bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.byNode, func(node uint64, c grantedClaim) bool { return now >= c.expires || !alive(node) })
}

func (t *spaceClaims) claim(c SpaceClaim, headroom uint64, now time.Duration) (available uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	previous := t.byNode[c.Node]
	delete(t.byNode, c.Node)
	// A renewal ignores the other claims: they still include what their passes have written since their own renewals.
	if available = headroom; now >= previous.expires || c.Bytes > previous.bytes {
		for _, other := range t.byNode {
			if now < other.expires {
				available -= min(available, other.bytes)
			}
		}
	}
	if c.Bytes > 0 && c.Bytes <= available {
		if t.byNode == nil {
			t.byNode = map[uint64]grantedClaim{}
		}
		t.byNode[c.Node] = grantedClaim{c.Bytes, max(c.Bytes, previous.initial), now + claimLifetime}
	}
	return available
}

// Reserve implements compaction.Host.
func (h *passHost) Reserve(bytes uint64) error {
	if err := h.claim(bytes); err != nil {
		return err
	}
	h.part.s.compactor.update(func() { h.job.stalled, h.job.overestimate = false, h.estimate-min(h.estimate, bytes) })
	return nil
}

// claim replaces the pass's claims. After an error it has none.
func (h *passHost) claim(bytes uint64) error {
	h.pending, h.claimed = bytes, time.Time{}
	err := h.renewClaims(bytes)
	if err != nil {
		h.releaseClaims()
	}
	return err
}

// fits reports whether some bytes could be reserved now.
func (h *passHost) fits(bytes uint64) bool {
	defer h.releaseClaims()
	return h.claim(bytes) == nil
}

// renewClaims fails if the rest of the pass does not fit, as when sends have taken the space. It asks the followers once per claimRenewal.
func (h *passHost) renewClaims(bytes uint64) error {
	s := h.part.s
	claim := SpaceClaim{Node: s.cfg.Peers.Self(), Bytes: bytes}
	if available := s.claimSpace(claim); available < bytes {
		return &ShortageError{claim.Node, bytes, available}
	}
	if time.Since(h.claimed) < claimRenewal {
		return nil
	}
	ctx, cancel := context.WithTimeout(s.tasks.Context(), store.ReadWait)
	defer cancel()
	replicas, err := h.part.Log().Progress(ctx)
	if err != nil {
		return wire.ErrTransientNotAccepted
	}
	h.followers = nil
	for _, r := range replicas {
		if r.Node != claim.Node && !r.Learner {
			h.followers = append(h.followers, r.Node)
		}
	}
	results, granted := claimSpaceCall.Among(ctx, s.cfg.Router, h.followers, claim), 1
	h.claimed, err = time.Now(), errUnansweredClaim
	for _, node := range h.followers {
		if available, ok := results[node]; available >= bytes {
			granted++
		} else if ok {
			err = &ShortageError{node, bytes, available}
		}
	}
	if 2*granted > 1+len(h.followers) {
		return nil
	}
	return err
}

// releaseClaims lets other passes have the space. A claim that it cannot reach expires.
func (h *passHost) releaseClaims() {
	s := h.part.s
	release := SpaceClaim{Node: s.cfg.Peers.Self()}
	if s.claimSpace(release); len(h.followers) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(s.tasks.Context(), store.SyncWait)
	defer cancel()
	claimSpaceCall.Among(ctx, s.cfg.Router, h.followers, release)
	h.followers = nil
}
