package shutdown

import (
	"context"
	"iter"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/node/admin/handler"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

var shutdownStateCall = route.NodeCall[route.None, shutdownState]{Code: cluster.CodeShutdownState, Effect: command.Read, Bare: true}

const (
	// A node repeats its check after shutdownPause, and shutdownStagger more for each step of its replica ID. Two nodes that have
	// withdrawn for each other then do not meet again.
	shutdownPause   = 250 * time.Millisecond
	shutdownStagger = 10 * time.Millisecond
	// surveyLimit bounds the wait for the other nodes' states.
	surveyLimit = 2 * time.Second
	// downAfter is the silence after which a node counts as down. A node that only missed a few heartbeats must not end the wait.
	downAfter = 5 * time.Second
)

func (s *Service) register() {
	shutdownStateCall.Handle(s.cfg.Router, handler.Report(func() shutdownState {
		state := shutdownState{Intent: shutdownIntent(s.intent.Load()), Uptime: time.Since(s.started)}
		for _, node := range s.cfg.Peers.Others() {
			if s.cfg.Peers.Relayed(node) {
				state.Relayed = append(state.Relayed, node)
			}
		}
		return state
	}))
}

// AwaitTurnToStop returns when the cluster can spare this node, when useless reports that the node does not help it, or when ctx ends.
// The node must stop afterwards, because the others no longer count on it. addressCache is cluster.address_cache_time. delayed is called
// before each pause.
func (s *Service) AwaitTurnToStop(ctx context.Context, addressCache time.Duration, useless func() bool, delayed func()) {
	defer s.intent.Store(uint32(stopping))
	defer s.shutdownDelay.Store(nil)
	var logged string
	for !useless() {
		reason := s.claimTurnToStop(ctx, addressCache)
		if reason == "" {
			return
		}
		s.shutdownDelay.Store(&reason)
		delayed()
		if reason != logged && ctx.Err() == nil {
			s.cfg.Logger.Warn("shutdown delayed", "reason", reason)
			logged = reason
		}
		if !clock.Sleep(ctx, shutdownPause+time.Duration(handler.OwnReplica(s.cfg.Peers))*shutdownStagger) {
			s.cfg.Logger.Warn("shutdown cannot wait any longer", "reason", logged)
			return
		}
	}
}

// Condition is this node's element of [wire.ClusterStatusReply.Conditions].
func (s *Service) Condition() string {
	replicas := s.cfg.Broker.Readiness().String()
	delay := s.shutdownDelay.Load()
	if delay == nil {
		return replicas
	}
	return replicas + wire.NodeWaitingToStop + *delay
}

// claimTurnToStop returns why this node must not stop now, or "". It announces its claim before the check that decides. Of two nodes
// that claim at the same time, at least one therefore sees the other's claim, and withdraws if the cluster cannot spare both.
func (s *Service) claimTurnToStop(ctx context.Context, addressCache time.Duration) string {
	for _, intent := range []shutdownIntent{waiting, stopping} {
		s.intent.Store(uint32(intent))
		reason := s.surveyNodes(ctx).obstacle(s.votingGroups(), addressCache)
		if reason != "" {
			s.intent.Store(uint32(waiting))
			return reason
		}
	}
	return ""
}

// surveyNodes describes the other nodes.
func (s *Service) surveyNodes(ctx context.Context) survey {
	ctx, cancel := context.WithTimeout(ctx, surveyLimit)
	defer cancel()
	peers := s.cfg.Peers
	states := shutdownStateCall.All(ctx, s.cfg.Router, route.None{})
	var all survey
	for _, id := range cluster.Positions(peers) {
		if id == peers.Self() {
			continue
		}
		state, answered := states[id]
		all = append(all, surveyedNode{
			shutdownState: state, id: id, name: peers.Name(id), answered: answered, down: peers.Node(id).SilentFor(downAfter),
		})
	}
	return all
}

// votingGroups yields the groups in which this node votes, with their other voters.
func (s *Service) votingGroups() iter.Seq[[]otherVoter] {
	return func(yield func([]otherVoter) bool) {
		if !yield(s.otherVoters(group.Metadata, s.cfg.Store.Metadata())) {
			return
		}
		cat := s.cfg.Metadata.Catalog()
		for _, mp := range cat.Partitions() {
			part := s.cfg.Store.Lookup(mp.Group())
			if part != nil && !yield(s.otherVoters(mp.Group(), &part.Replica)) {
				return
			}
		}
		for _, mp := range cat.Coordinators() {
			coordinator := s.cfg.Store.LocalCoordinator(mp)
			if coordinator != nil && !yield(s.otherVoters(mp.Group(), &coordinator.Replica)) {
				return
			}
		}
	}
}

// otherVoters returns none if the local replica does not vote. It asks the replica, because the catalog lags during a move.
func (s *Service) otherVoters(id group.ID, local *store.Replica) (others []otherVoter) {
	if !local.Running() || local.Fenced() || !local.Serves() {
		return nil
	}
	leader := local.Leadership().Leader
	for _, node := range local.Voters() {
		if node != s.cfg.Peers.Self() {
			others = append(others, otherVoter{node: node, inSync: s.cfg.Router.InSync(id, leader, node) && !s.cfg.Store.JustRestarted(node)})
		}
	}
	return others
}
