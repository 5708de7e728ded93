package server

import (
	"context"
	"strconv"

	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/controller"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

// newController returns the placement loop. It exists before the metadata machine, which asks it for free disk space, and uses the
// other parts of the server only once it runs.
func (s *Server) newController() *controller.Loop {
	c := s.cfg.Cluster
	voters, _ := strconv.Atoi(c.MetadataVoters) // "auto" is 0
	return controller.NewLoop(controller.Config{
		Policy:    controller.Policy{Balance: c.AutoBalance, KeepPrimaries: c.Placement == "leader" || !c.Rebalance, MetadataVoters: voters},
		Catalog:   func() *metadata.Catalog { return s.machine.Catalog() },
		Leads:     func() bool { st := s.metadata.Status(); return st.Leader == s.self && st.Ready },
		Status:    s.nodeStatus,
		FreeBytes: func(ctx context.Context) map[uint8]uint64 { return s.admin.Activity.FreeBytes(ctx) },
		Sizes:     func(ctx context.Context) map[replica.GroupID]uint64 { return s.admin.Placement.GroupSizes(ctx) },
		Propose:   func(ctx context.Context, c controller.Command) error { return s.command(ctx, c.Operation, c.Body) },
		Logger:    s.log,

		Moves: func(ctx context.Context) map[replica.GroupID]controller.Progress {
			return s.admin.Placement.MoveProgress(ctx)
		},
		PrepareRemoval: func(ctx context.Context, id uint8) { s.router.PrepareRemoval(ctx, cluster.NodeID(id)) },
	})
}

func (s *Server) nodeStatus(id uint8) controller.NodeStatus {
	status := controller.StatusOf(s.mesh.Node(cluster.NodeID(id)))
	status.MaxReplicas = s.replicaLimit(id)
	return status
}

// replicaLimit returns how many replicas of partitions a node has memory for; 0 = unknown.
func (s *Server) replicaLimit(id uint8) int {
	if s.membership == nil {
		return s.maxReplicas
	}
	return s.membership.ReplicaLimit(id)
}
