// Package testbroker assembles a broker with the whole command table, for tests below package server.
package testbroker

import (
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/node/admin"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/node/keeper"
	"github.com/whippetmq/whippet/internal/node/mirror"
	"github.com/whippetmq/whippet/internal/node/queue"
	"github.com/whippetmq/whippet/internal/node/scrub"
	"github.com/whippetmq/whippet/internal/node/transaction"
	"github.com/whippetmq/whippet/internal/node/upkeep"
	"github.com/whippetmq/whippet/internal/replica"
)

// Start starts the store and a broker. Mirrors, the keeper and the scrubber answer commands, but do no background work.
func Start(host *replica.Host, retention upkeep.RetentionConfig, c broker.Config) (_ *broker.Broker, stop func()) {
	c.Transactions = transaction.New(transaction.Config{Store: c.Store, Router: c.Router, Logger: c.Logger})
	c.Queues = queue.New(queue.Config{
		Metadata: c.Metadata, Store: c.Store, Router: c.Router, Peers: c.Peers, Clock: c.Clock, Logger: c.Logger, Memory: c.Memory,
	})
	c.Upkeep = upkeep.New(upkeep.Config{
		Host: host, Store: c.Store, Router: c.Router, Peers: c.Peers, Clock: c.Clock, Logger: c.Logger, Memory: c.Memory, Retention: retention,
	})
	mirrors := mirror.New(mirror.Config{
		Metadata: c.Metadata, Store: c.Store, Router: c.Router, Peers: c.Peers, Clock: c.Clock, Logger: c.Logger, Memory: c.Memory,
		Queues: c.Queues, Upkeep: c.Upkeep,
	})
	objects := keeper.New(keeper.Config{
		Metadata: c.Metadata, Store: c.Store, Router: c.Router, Peers: c.Peers, Clock: c.Clock, Logger: c.Logger,
		Queues: c.Queues, Upkeep: c.Upkeep,
	})
	c.Mirrors, c.ObjectStore = mirrors, objects
	b := broker.New(c)
	admin.New(admin.Config{
		Metadata: c.Metadata, Store: c.Store, Router: c.Router, Peers: c.Peers, Clock: c.Clock, Logger: c.Logger, Memory: c.Memory,
		Broker: b, Transactions: c.Transactions, Queues: c.Queues, Upkeep: c.Upkeep, Mirrors: mirrors, Keeper: objects,
		Scrubber: scrub.New(scrub.Config{Host: host, FS: vfs.NewMem(1), Clock: c.Clock, Logger: c.Logger}),
	})
	c.Store.Start(c.Queues.Observer(), c.Upkeep.Observer())
	c.Upkeep.Start()
	c.Transactions.Start()
	c.Queues.Start()
	b.Start()
	return b, func() {
		c.Upkeep.Close()
		b.Close()
		c.Queues.Close()
		c.Transactions.Close()
	}
}
