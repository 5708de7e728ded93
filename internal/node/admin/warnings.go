package admin

import (
	"context"
	"fmt"

	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/topicconfig"
)

// warningsCall needs no cluster version: an older node refuses it, and has no warnings.
var warningsCall = route.NodeCall[route.None, []string]{Code: cluster.CodeWarnings, Effect: command.Read}

// ownWarnings lists the warnings that only this node knows.
func (s *Service) ownWarnings(context.Context, route.None) (warnings []string, _ error) {
	for _, c := range s.Certificates() {
		if c.Warning != "" {
			warnings = append(warnings, c.Warning)
		}
	}
	return warnings, nil
}

// healthWarnings lists the risks that an operator may have chosen, and that therefore leave the cluster healthy.
func (s *Service) healthWarnings(ctx context.Context, nodes cluster.Order) (warnings []string) {
	if voters := s.cfg.Store.Metadata().Voters(); len(voters) == 2 {
		warnings = append(warnings, fmt.Sprintf("both %s and %s are needed: the metadata has two voters, and loses its quorum if either stops. "+
			"Three nodes tolerate one failure.", s.cfg.Peers.Name(voters[0]), s.cfg.Peers.Name(voters[1])))
	}
	ctx, cancel := context.WithTimeout(ctx, conditionWait)
	defer cancel()
	byNode := warningsCall.Among(ctx, s.cfg.Router, nodes, route.None{}) // collectFindings reports a node that does not answer
	for _, node := range nodes {
		for _, warning := range byNode[node] {
			warnings = append(warnings, s.cfg.Peers.Name(node)+": "+warning)
		}
	}
	return warnings
}

// factorWarnings names only the topics that the user may see.
func factorWarnings(a *broker.Access) []string {
	var names []string
	for t := range a.Catalog.Topics() {
		switch {
		case !topicconfig.NeedsBothReplicas(a.Catalog, t):
		case a.MayTopic(metadata.ActionRoute, t):
			names = append(names, t.Kafka.Name)
		default:
			names = append(names, "")
		}
	}
	if len(names) == 0 {
		return nil
	}
	return []string{topicconfig.FactorWarning(names...)}
}
