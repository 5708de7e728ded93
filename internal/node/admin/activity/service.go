// Package activity reports the traffic of nodes and topics for live monitoring and metrics. It reads no log.
package activity

import (
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

// Config has the dependencies of a [Service].
type Config struct {
	Broker   *broker.Broker
	Metadata *metadata.Machine
	Router   *route.Router
	Peers    cluster.Peers
}

// Service has the operations. Its methods may be called from any goroutine.
type Service struct {
	cfg Config

	traffic topicTotals
}

// New registers the commands with the broker, and their calls with the router. Neither must have started.
func New(cfg Config) *Service {
	s := &Service{cfg: cfg}
	s.register()
	return s
}
