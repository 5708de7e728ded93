// Package tieradmin describes and verifies tiered topics, and administers the object store.
package tieradmin

import (
	"log/slog"

	"github.com/whippetmq/whippet/internal/node/admin/placementadmin"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/node/keeper"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/node/upkeep"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

// Config has the dependencies of a [Service].
type Config struct {
	Broker   *broker.Broker
	Metadata *metadata.Machine
	Store    *store.Store
	Logger   *slog.Logger
	Keeper   *keeper.Keeper
	Upkeep   *upkeep.Service

	Placement *placementadmin.Service
}

// Service has the operations. Its methods may be called from any goroutine.
type Service struct {
	cfg Config
}

// New registers the commands with the broker, which must not have started.
func New(cfg Config) *Service {
	s := &Service{cfg: cfg}
	s.register()
	return s
}
