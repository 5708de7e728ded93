package queue

import (
	"context"
	"maps"
	"slices"

	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/protocol/command"
)

// ShareMember identifies one of Kafka's share consumers, which has a session on each node that it fetches from. It includes the user,
// because anybody who may describe a group can read its member ids.
type ShareMember struct {
	User      uint32
	Group, ID string
}

var holdsIsolatedCall = route.NodeCall[ShareMember, bool]{Code: cluster.CodeHoldsIsolated, Effect: command.Read}

// SetIsolationCheck sets the function that reports whether a consumer holds an isolated message on this node.
func (s *Service) SetIsolationCheck(holds func(ShareMember) bool) { s.holdsIsolated.Store(&holds) }

func (s *Service) serveHoldsIsolated(_ context.Context, m ShareMember) (bool, error) {
	holds := s.holdsIsolated.Load()
	return holds != nil && (*holds)(m), nil
}

// HoldsIsolatedElsewhere reports whether a consumer holds an isolated message on another node. A node that has not answered when ctx ends
// counts as having none, so that its failure stops no delivery. ctx needs a deadline.
func (s *Service) HoldsIsolatedElsewhere(ctx context.Context, m ShareMember) bool {
	answers := holdsIsolatedCall.All(ctx, s.cfg.Router, m)
	delete(answers, s.cfg.Peers.Self())
	return slices.Contains(slices.Collect(maps.Values(answers)), true)
}
