// Package groupwatch samples the progress of consumer groups, from which it derives their trends and warnings.
package groupwatch

import (
	"github.com/whippetmq/whippet/internal/node/admin/groupadmin"
	"github.com/whippetmq/whippet/internal/node/admin/grouplag"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/node/upkeep"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

// Config has the dependencies of a [Service].
type Config struct {
	Metadata *metadata.Machine
	Store    *store.Store
	Router   *route.Router
	Peers    cluster.Peers
	Upkeep   *upkeep.Service

	Lags   *grouplag.Service
	Groups *groupadmin.Service
}

// Service has the operations. Its methods may be called from any goroutine.
type Service struct {
	cfg Config

	groups groupWatch
}

// New registers the calls with the router, which must not have started.
func New(cfg Config) *Service {
	s := &Service{cfg: cfg}
	s.register()
	return s
}
