// Package transactionadmin lists, describes and aborts transactions, and finds the partitions that they block.
package transactionadmin

import (
	"log/slog"

	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/node/transaction"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

// Config has the dependencies of a [Service].
type Config struct {
	Broker       *broker.Broker
	Metadata     *metadata.Machine
	Store        *store.Store
	Router       *route.Router
	Peers        cluster.Peers
	Logger       *slog.Logger
	Transactions *transaction.Service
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
