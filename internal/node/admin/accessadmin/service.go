// Package accessadmin lists and changes ACLs, quotas and users' tokens, and explains access decisions.
package accessadmin

import (
	"github.com/whippetmq/whippet/internal/node/broker"
)

// Config has the dependencies of a [Service].
type Config struct {
	Broker *broker.Broker

	// MatchesGroups is set if a trusted issuer of this node has a groups_claim.
	MatchesGroups bool
}

// Service has the operations. Its methods may be called from any goroutine.
type Service struct {
	cfg Config
}

// New registers the commands with the broker, which must not have started.
func New(cfg Config) *Service {
	s := &Service{cfg: cfg}
	s.registerACLs()
	s.registerQuotas()
	s.registerTokens()
	return s
}
