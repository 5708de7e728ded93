package route

import (
	"context"
	"time"

	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// switchWait is how long a node waits for its replicas to change their durability.
const switchWait = 3 * time.Second

type durabilityRequest struct{ Stream, Topic uint32 }

type durabilityReply struct {
	Caching  bool     // according to the node's catalog
	Switched []uint32 // the partitions in whose replicas that is in effect
}

var durabilityCall = NodeCall[durabilityRequest, durabilityReply]{Code: cluster.CodeDurability, Effect: command.Read}

// AwaitDurability waits until the durability of a topic is in effect on all nodes that respond. It fails with status 57 unless those
// include a majority of each partition's replicas. Every acknowledged write is then on a disk, and a replica that still caches writes
// cannot vote after a power failure. This node's catalog must be at least as new as t.
func (r *Router) AwaitDurability(ctx context.Context, t *metadata.Topic) error {
	if !r.cfg.Store.Catalog().Supports(metadata.DurableTopics) {
		return nil // no topic can have changed its durability
	}
	ctx, cancel := context.WithTimeout(ctx, switchWait+time.Second)
	defer cancel()
	switched := map[uint32]map[uint64]bool{}
	for node, reply := range durabilityCall.All(ctx, r, durabilityRequest{t.Stream, t.ID}) {
		for _, id := range reply.Switched {
			if switched[id] == nil {
				switched[id] = map[uint64]bool{}
			}
			switched[id][node] = reply.Caching == t.CachesWrites()
		}
	}
	for _, mp := range t.Partitions {
		if !isMajority(switched[mp.ID], mp.Members) || !isMajority(switched[mp.ID], mp.Target()) {
			return command.Refusef(wire.ErrTransientNotCommitted, "%s is stored, but not yet in effect in partition %d, because too few of "+
				`its replicas have confirmed it: check "whippet cluster health", and repeat the change`, metadata.WriteCaching, mp.ID)
		}
	}
	return nil
}

func isMajority(nodes map[uint64]bool, replicas []uint8) bool {
	count := 0
	for _, replica := range replicas {
		if nodes[cluster.NodeID(replica)] {
			count++
		}
	}
	return count > len(replicas)/2
}

func (r *Router) serveDurability(ctx context.Context, q durabilityRequest) (durabilityReply, error) {
	_, t := r.cfg.Store.Catalog().Topic(wire.ID(q.Stream), wire.ID(q.Topic))
	if t == nil {
		return durabilityReply{}, wire.ErrResourceNotFound
	}
	ctx, cancel := context.WithTimeout(ctx, switchWait)
	defer cancel()
	return durabilityReply{Caching: t.CachesWrites(), Switched: r.cfg.Store.AwaitDurability(ctx, t)}, nil
}
