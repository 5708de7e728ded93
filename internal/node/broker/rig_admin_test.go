package broker_test

import (
	"github.com/whippetmq/whippet/internal/node/admin"
	"github.com/whippetmq/whippet/internal/node/broker"
)

func init() {
	broker.RegisterAdmin = func(b *broker.Broker, c broker.Config) {
		admin.New(admin.Config{
			Broker: b, Metadata: c.Metadata, Store: c.Store, Router: c.Router, Peers: c.Peers, Clock: c.Clock, Logger: c.Logger,
		})
	}
}
