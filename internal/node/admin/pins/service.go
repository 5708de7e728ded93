// Package pins returns the pin of an object, with which a later request fails if the object has been replaced.
package pins

import (
	"github.com/whippetmq/whippet/internal/node/admin/groupadmin"
	"github.com/whippetmq/whippet/internal/node/broker"
)

// Config has the dependencies of a [Service].
type Config struct {
	Broker *broker.Broker

	Groups *groupadmin.Service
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
