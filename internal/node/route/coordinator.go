package route

import (
	"context"
	"errors"

	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/coordinator"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// Coordinator is a coordinator of Kafka consumer groups and transactions, wherever its replicas are.
type Coordinator struct {
	r   *Router
	ref metadata.GroupRef
}

// Coordinator returns one of the catalog's coordinators, never nil.
func (r *Router) Coordinator(mp metadata.Partition) *Coordinator {
	return &Coordinator{r, metadata.CoordinatorRef(mp)}
}

// CoordinatorAt returns the coordinator with an index, or nil if this node's catalog has no coordinators yet.
func (r *Router) CoordinatorAt(index int) *Coordinator {
	if all := r.cfg.Store.Catalog().Coordinators(); index < len(all) {
		return r.Coordinator(all[index])
	}
	return nil
}

// CoordinatorOf is CoordinatorAt for a Kafka group or a transactional id.
func (r *Router) CoordinatorOf(name string) *Coordinator {
	return r.CoordinatorAt(metadata.CoordinatorOf(name))
}

// EnsureCoordinators returns the coordinators, which it creates on first use.
func (r *Router) EnsureCoordinators(ctx context.Context) ([]metadata.Partition, error) {
	if r.cfg.Store.Catalog().Coordinators() == nil {
		create := &metadata.Command{Operation: metadata.OpCreateCoordinators, Node: uint8(r.cfg.Peers.Self() - 1)}
		if res := r.Commit(ctx, create); res.Err == nil {
			r.AwaitAppliedEverywhere(ctx, res.Index)
		}
	}
	if coordinators := r.cfg.Store.Catalog().Coordinators(); coordinators != nil {
		return coordinators, nil
	}
	return nil, coordinator.ErrUnavailable
}

// GroupID returns the id of the coordinator's Raft group.
func (c *Coordinator) GroupID() group.ID { return c.ref.Group() }

// Local is [Partition.Local] for a coordinator.
func (c *Coordinator) Local() *store.Coordinator {
	if mp, exists := c.placement(); exists {
		return c.r.cfg.Store.LocalCoordinator(mp)
	}
	return nil
}

// Leader is [Partition.Leader] for a coordinator.
func (c *Coordinator) Leader() cluster.Hint { return c.r.leaderOf(c) }

// Leadership implements Group.
func (c *Coordinator) Leadership() store.Leadership { return c.r.leadership(c) }

// Sole implements Group.
func (c *Coordinator) Sole() bool {
	local := c.Local()
	return local != nil && local.Sole()
}

func (c *Coordinator) replica() *store.Replica {
	if local := c.Local(); local != nil {
		return &local.Replica
	}
	return nil
}

func (c *Coordinator) placement() (metadata.Partition, bool) {
	return c.r.cfg.Store.Catalog().Lookup(c.ref)
}

// Leaderless reports whether the coordinator has had no leader for as long as an election may take. It is false if ctx ends first.
func (c *Coordinator) Leaderless(ctx context.Context) bool {
	waiting, cancel := context.WithTimeout(ctx, store.StartWait)
	defer cancel()
	_, err := kafkaOffsetsCall.Call(waiting, c, offsetSelection{sample: true})
	timedOut := errors.Is(err, wire.ErrTransientNotAccepted) && waiting.Err() != nil && ctx.Err() == nil
	return timedOut && c.r.Resolve(c, ReadyLeader, new(Cursor)).Kind != Local
}

// servedCoordinator returns the local replica of the coordinator that a request addresses, and otherwise the rejection.
func (r *Router) servedCoordinator(ctx context.Context, req *cluster.Request) (*store.Coordinator, *cluster.Reply) {
	if rejected := r.rejectIfStale(ctx, req); rejected != nil {
		return nil, rejected
	}
	c, ok := r.find(req.Group).(*Coordinator)
	if !ok {
		return nil, &cluster.Reply{Status: wire.ErrResourceNotFound}
	}
	if local := c.Local(); local != nil && local.Running() {
		return local, nil
	}
	return nil, cluster.Refusal(c.Leader())
}
