// Package shutdown delays a graceful shutdown until the cluster can spare the node.
package shutdown

import (
	"log/slog"
	"sync/atomic"
	"time"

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
	Logger   *slog.Logger
}

// Service has the operations. Its methods may be called from any goroutine.
type Service struct {
	cfg     Config
	started time.Time

	intent        atomic.Uint32          // a shutdownIntent
	shutdownDelay atomic.Pointer[string] // why this node waits to stop; nil = it does not
}

// New registers the calls with the router, which must not have started.
func New(cfg Config) *Service {
	s := &Service{cfg: cfg, started: time.Now()}
	s.register()
	return s
}
