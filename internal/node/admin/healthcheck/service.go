// Package healthcheck describes the cluster, and runs the health check: it finds each node's failures, and combines them with the
// warnings of package nodewatch.
package healthcheck

import (
	"github.com/whippetmq/whippet/internal/node/admin/clusterstatus"
	"github.com/whippetmq/whippet/internal/node/admin/nodewatch"
	"github.com/whippetmq/whippet/internal/node/admin/placementadmin"
	"github.com/whippetmq/whippet/internal/node/admin/scrubadmin"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/keeper"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/node/upkeep"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

// Config has the dependencies of a [Service].
type Config struct {
	Broker   *broker.Broker
	Metadata *metadata.Machine
	Store    *store.Store
	Router   *route.Router
	Peers    cluster.Peers
	Keeper   *keeper.Keeper
	Upkeep   *upkeep.Service
	Events   *cluster.Events

	Status    *clusterstatus.Service
	Scrub     *scrubadmin.Service
	Placement *placementadmin.Service
	NodeWatch *nodewatch.Service

	// MatchesGroups is set if a trusted issuer of this node has a groups_claim.
	MatchesGroups bool
	// LinkRejection is [cluster.Mesh.Rejection]; nil = no link is rejected.
	LinkRejection func(node uint64) error
	// SchemaRegistry is the URL of this node's registry listener, or "".
	SchemaRegistry string
	// OutOfInodes reports whether that file system is full for lack of inodes. It does not block.
	OutOfInodes func() bool
}

// Service has the operations. Its methods may be called from any goroutine.
type Service struct {
	cfg Config

	checks healthWatch
}

// New registers the commands with the broker, and their calls with the router. Neither must have started.
func New(cfg Config) *Service {
	s := &Service{cfg: cfg}
	s.checks.wake = make(chan struct{}, 1)
	s.register()
	return s
}
