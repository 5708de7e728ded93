package scrubadmin

import (
	"cmp"
	"context"
	"slices"

	"github.com/whippetmq/whippet/internal/base/task"
	"github.com/whippetmq/whippet/internal/node/admin/handler"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/scrub"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

var scrubCall = route.NodeCall[scrubRequest, wire.NodeScrub]{Code: cluster.CodeScrub}

type scrubRequest struct {
	Rate int64 // of a new pass; 0 = none is started
}

func (s *Service) register() {
	scrubCall.Handle(s.cfg.Router, s.serveScrub)
	refusal := broker.RefuseWith(func(r *wire.ScrubStatus, why wire.Refusal) { r.Refusal = why })
	s.cfg.Broker.Register(
		broker.Command{Run: broker.Handle(s.getScrub), Authorize: handler.ReadServers, Timeout: handler.ConditionWait, Refusal: refusal},
		broker.Command{Run: broker.Handle(s.startScrub), Authorize: handler.ManageServers, Timeout: handler.ConditionWait, Refusal: refusal},
	)
}

func (s *Service) getScrub(ctx context.Context, _ *broker.Access, q *wire.GetScrub) (wire.Reply, error) {
	return s.callScrubbers(ctx, q.Node, scrubRequest{})
}

func (s *Service) startScrub(ctx context.Context, a *broker.Access, q *wire.StartScrub) (wire.Reply, error) {
	rate := cmp.Or(q.Rate, scrub.DefaultRate)
	if rate < scrub.MinRate || rate > scrub.MaxRate {
		return nil, command.Refusef(wire.ErrInvalidOptionValue, "the rate must be between 64 KiB and 1 TiB per second")
	}
	reply, err := s.callScrubbers(ctx, q.Node, scrubRequest{Rate: int64(rate)})
	if err == nil {
		a.Audit(nil, 0, "StartScrub", metadata.ClusterResource(), "target_node", q.Node, "rate", rate)
	}
	return reply, err
}

// callScrubbers calls one node, or all if the name is empty. The reply also lists those that do not answer.
func (s *Service) callScrubbers(ctx context.Context, name string, call scrubRequest) (wire.Reply, error) {
	cat := s.cfg.Metadata.Catalog()
	nodes := slices.DeleteFunc(slices.Clone(broker.Members(cat, s.cfg.Peers)), func(n metadata.Node) bool {
		return name != "" && n.Name != name
	})
	if len(nodes) == 0 {
		return nil, command.Refusef(wire.ErrResourceNotFound, "node %.100q not found; `whippet cluster info` lists the nodes", name)
	}
	statuses := task.Map(nodes, func(n metadata.Node) wire.NodeScrub {
		status, err := scrubCall.Call(ctx, s.cfg.Router, cluster.NodeID(n.ID), call)
		if status.Node = n.Name; err != nil {
			status.Error = "no answer"
		}
		return status
	})
	return &wire.ScrubStatus{Nodes: statuses}, nil
}

func (s *Service) serveScrub(_ context.Context, call scrubRequest) (wire.NodeScrub, error) {
	if call.Rate > 0 {
		s.cfg.Scrubber.Start(call.Rate)
	}
	st := s.ScrubStatus()
	return wire.NodeScrub{
		Running: st.Running, Rate: uint64(st.Rate), VerifiedBytes: uint64(st.Verified), TotalBytes: uint64(st.Total),
		LastCompleted: st.Completed, Repaired: st.Repaired, DamagedSegments: uint64(len(st.Damage)),
	}, nil
}

// ScrubStatus returns the state of this node's scrub.
func (s *Service) ScrubStatus() scrub.Status { return s.cfg.Scrubber.Status() }

// LeadsWithoutCommit reports whether this node leads a partition with corruption that it cannot repair, and without a majority in sync.
// Followers refuse a corrupt segment, so the partition then commits nothing, although it is not listed as offline.
func (s *Service) LeadsWithoutCommit(mp metadata.Partition) bool {
	self := s.cfg.Peers.Self()
	irreparable := func(d replica.Damage) bool { return d.Group == mp.Group() && d.NoCopy }
	return s.cfg.Router.Leader(mp.Group()).Leader == self && 2*s.cfg.Broker.CountInSync(mp, self) <= len(mp.Members) &&
		slices.ContainsFunc(s.ScrubStatus().Damage, irreparable)
}
