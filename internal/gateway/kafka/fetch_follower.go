package kafka

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/node/store"
)

// Fetching from followers (KIP-392). The leader redirects a consumer to a follower in its rack. The follower has one answer for everything
// that it cannot serve, the refusal: NOT_LEADER_OR_FOLLOWER with a preferred replica. It never answers OFFSET_OUT_OF_RANGE, which would
// reset the consumer's position.

const (
	// redirectInterval keeps a consumer that its follower has refused from bouncing between the two nodes.
	redirectInterval = time.Minute
	// behindWait is how long a follower may take to reach a consumer's offset.
	behindWait = time.Second
	// refusalDelay paces a consumer that is refused again within refusalMemory. Clients follow a preferred replica without a backoff.
	refusalDelay  = 100 * time.Millisecond
	refusalMemory = time.Second
	// maxRackHistory limits the partitions in a connection's rackHistory.
	maxRackHistory = 1 << 14
	// noReplica is the preferred replica of a response that has none.
	noReplica = -1
)

// rackView is what one round of a fetch knows about the consumer's rack. It is zero for a consumer without one.
type rackView struct {
	nodes        []Node
	sameZone     bool // the rack is this node's zone
	redirectable bool // the client may be sent to a follower
	enabled      bool // it may, and this node has follower fetching on

	targets []uint8             // the other nodes in the rack that take consumers, if this node is not in it
	refusal broker.FetchRefusal // why this node serves the consumer from none of its followers
}

func (c *conn) viewRack(access *broker.Access, req *kmsg.FetchRequest) rackView {
	if req.Rack == "" {
		return rackView{}
	}
	g := c.g
	v := rackView{nodes: c.nodes(), redirectable: !c.needs(stayOnLeader) && !wraps(req)}
	self, _ := findNode(v.nodes, int32(g.cfg.Replica))
	v.sameZone = self.Rack == req.Rack
	v.enabled = v.redirectable && g.cfg.FollowerFetch
	switch {
	case !v.enabled:
		v.refusal = broker.RefusedDisabled
	case !v.sameZone:
		v.refusal = broker.RefusedZone
		for _, n := range v.nodes {
			// A broken link shows a crash before the node stops responding, and its consumers return sooner than that.
			if n.Rack == req.Rack && access.TakesFollowerFetches(uint8(n.ID)) && g.cfg.Broker.Node(uint8(n.ID)).Connected() {
				v.targets = append(v.targets, uint8(n.ID))
			}
		}
	case g.leaving.Err() != nil, !access.TakesFollowerFetches(g.cfg.Replica), g.cfg.Broker.Standing().Stranded():
		v.refusal = broker.RefusedNode
	}
	return v
}

// servesFollowers reports whether the round may have read followers.
func (v *rackView) servesFollowers() bool { return v.enabled && v.refusal == broker.NotRefused }

// rackHistory is what a connection's consumer was told recently, by partition.
type rackHistory struct {
	partitions map[group.ID]partitionHistory
	pruned     time.Time
}

type partitionHistory struct {
	redirected, refused time.Time
	behindSince         time.Time // when the follower first lacked behindOffset
	behindOffset        int64
}

func (h *rackHistory) update(id group.ID, change func(*partitionHistory)) {
	if time.Since(h.pruned) >= redirectInterval {
		h.pruned = time.Now()
		maps.DeleteFunc(h.partitions, func(_ group.ID, p partitionHistory) bool {
			return min(time.Since(p.redirected), time.Since(p.refused), time.Since(p.behindSince)) >= redirectInterval
		})
	}
	entry := h.partitions[id]
	change(&entry)
	h.partitions = putBounded(h.partitions, maxRackHistory, id, entry)
}

// redirectTarget returns the follower to which the leader sends the consumer now, or noReplica.
func (c *conn) redirectTarget(v *rackView, p broker.KafkaPartition) int32 {
	if len(v.targets) == 0 || time.Since(c.racks.partitions[p.Group()].redirected) < redirectInterval || p.LeaderOnly() {
		return noReplica
	}
	leader := p.Leader()
	first := int(p.Placement().ID) // partitions are spread over the followers of a zone
	for i := range v.targets {
		target := v.targets[(first+i)%len(v.targets)]
		if p.InSyncVoter(target, leader) {
			return int32(target)
		}
	}
	return noReplica
}

// readAsLeader adds a partition's records to a response, or redirects its consumer. A redirect has the offsets but no records, and is
// sent at once. An offset out of range takes precedence, because only the leader can report that.
func (c *conn) readAsLeader(
	round *fetchRound, p broker.KafkaPartition, asked *kmsg.FetchRequestTopicPartition, out *kmsg.FetchResponseTopicPartition,
) error {
	target := c.redirectTarget(&round.rack, p)
	if target == noReplica {
		return c.readPartition(round, p, asked, leaderRecords, out)
	}
	if err := c.readPartition(round, p, asked, leaderOffsets, out); err != nil {
		return err
	}
	out.PreferredReadReplica = target
	round.ready = true
	c.racks.update(p.Group(), func(h *partitionHistory) { h.redirected = time.Now() })
	c.client.CountRedirect()
	return nil
}

// asksFollower reports whether a fetch that has failed the leader's checks is one from a follower. If the feature is off here, that holds
// only for a consumer that knows the current leader, and so was redirected by a node on which it is on.
func (c *conn) asksFollower(v *rackView, p broker.KafkaPartition, epoch int32) bool {
	if !v.redirectable || p.Topic == nil {
		return false
	}
	leader := p.Leader()
	return leader.Replica != int32(c.g.cfg.Replica) && (v.enabled || leader.Replica >= 0 && epoch == leader.Epoch)
}

// readAsFollower adds a partition's records to a response, or returns why it cannot.
func (c *conn) readAsFollower(
	round *fetchRound, p broker.KafkaPartition, asked *kmsg.FetchRequestTopicPartition, subscription *store.Subscription,
	out *kmsg.FetchResponseTopicPartition,
) broker.FetchRefusal {
	if round.rack.refusal != broker.NotRefused {
		return round.rack.refusal
	}
	if p.Subscribe(subscription) != nil {
		return broker.RefusedReplica
	}
	if why := p.CheckFollower(asked.CurrentLeaderEpoch); why != broker.NotRefused {
		return why
	}
	switch err := c.readPartition(round, p, asked, followerRecords, out); {
	case err == nil, errors.Is(err, store.ErrBehind) && c.mayAwaitOffset(p, asked.FetchOffset):
		return broker.NotRefused
	case errors.Is(err, store.ErrBehind), codeOf(err) == codeOffsetOutOfRange:
		return broker.RefusedOffset
	}
	return broker.RefusedRead
}

// mayAwaitOffset reports whether the follower has lacked an offset for less than behindWait. That can span several requests.
func (c *conn) mayAwaitOffset(p broker.KafkaPartition, offset int64) bool {
	if h := c.racks.partitions[p.Group()]; h.behindOffset == offset && !h.behindSince.IsZero() {
		return time.Since(h.behindSince) < behindWait
	}
	c.racks.update(p.Group(), func(h *partitionHistory) {
		h.behindSince = time.Now()
		h.behindOffset = offset
	})
	return true
}

// refusePartition replaces a partition's entry with the refusal. Without the preferred replica, franz-go would stay on this node.
func (c *conn) refusePartition(round *fetchRound, p broker.KafkaPartition, why broker.FetchRefusal, out *kmsg.FetchResponseTopicPartition) {
	resetFetched(out, out.Partition)
	out.ErrorCode = codeNotLeaderOrFollower
	out.PreferredReadReplica = c.fallbackReplica(round.rack.nodes, p)
	round.ready = true
	c.client.CountRefusal(why)
	var id group.ID // shared by the partitions that could not be looked up
	if p.Topic != nil {
		id = p.Group()
	}
	c.racks.update(id, func(h *partitionHistory) {
		round.refusedAgain = round.refusedAgain || time.Since(h.refused) < refusalMemory
		h.refused = time.Now()
	})
}

// fallbackReplica returns the last known leader, or else another node that can name it. Nodes that respond come first.
func (c *conn) fallbackReplica(nodes []Node, p broker.KafkaPartition) int32 {
	var candidates []int32
	if p.Topic != nil {
		candidates = append([]int32{p.Leader().Replica}, brokerIDs(p.Placement().Replicas())...)
	} else {
		for _, n := range nodes {
			candidates = append(candidates, n.ID)
		}
	}
	candidates = slices.DeleteFunc(candidates, func(id int32) bool {
		_, advertised := findNode(nodes, id)
		return !advertised || id == int32(c.g.cfg.Replica)
	})
	if len(candidates) == 0 {
		return noReplica
	}
	responds := func(id int32) bool { return c.g.cfg.Broker.Node(uint8(id)).Responds() }
	return candidates[max(0, slices.IndexFunc(candidates, responds))]
}

// finishRackFetch counts the response of a consumer with a rack, and delays it if it only repeats a refusal.
func (c *conn) finishRackFetch(round *fetchRound) {
	c.client.CountZoneBytes(round.rack.sameZone, round.size)
	if round.refusedAgain && round.size == 0 {
		clock.Sleep(c.closing, refusalDelay)
	}
}

// limitFollowerWait ends a long poll's wait when its followers must be checked again: nothing notifies it that they are out of sync or cut
// off. checked is when that was last done.
func (g *Gateway) limitFollowerWait(ctx context.Context, checked time.Time) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithDeadline(ctx, checked.Add(sessionRecheckInterval))
	stop := context.AfterFunc(g.leaving, cancel)
	return ctx, func() {
		stop()
		cancel()
	}
}

// ReleaseFollowerFetches sends the consumers that read from this node's followers back to the leaders. It begins a shutdown.
func (g *Gateway) ReleaseFollowerFetches() { g.beginLeaving() }
