// Package placementadmin shows and moves replicas, transfers leadership, removes nodes, and recovers or discards lost partitions.
package placementadmin

import (
	"log/slog"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/node/admin/activity"
	"github.com/whippetmq/whippet/internal/node/admin/scrubadmin"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

// Config has the dependencies of a [Service].
type Config struct {
	Broker   *broker.Broker
	Metadata *metadata.Machine
	Store    *store.Store
	Router   *route.Router
	Peers    cluster.Peers
	Clock    clock.Clock
	Logger   *slog.Logger

	Activity *activity.Service
	Scrub    *scrubadmin.Service
}

// Service has the operations. Its methods may be called from any goroutine.
type Service struct {
	cfg Config
}

// New registers the commands with the broker, and their calls with the router. Neither must have started.
func New(cfg Config) *Service {
	s := &Service{cfg: cfg}
	s.register()
	return s
}
