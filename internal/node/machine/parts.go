package machine

import (
	"github.com/whippetmq/whippet/internal/auth/loginqueue"
	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/internal/node/admin"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/mirror"
	"github.com/whippetmq/whippet/internal/node/queue"
	"github.com/whippetmq/whippet/internal/node/registry"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/node/transaction"
	"github.com/whippetmq/whippet/internal/node/upkeep"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

// Parts are the components of a node, for tests that check its internal state. The node owns them, and closes them.
type Parts struct {
	Config  *config.Config
	FS      vfs.FS
	Clock   *clock.Node
	Memory  *memory.Accounts
	Logins  *loginqueue.Queue
	Secrets [][]byte // of the keys that encrypt messages

	Self       uint64 // the node ID
	Mesh       *cluster.Mesh
	Membership *cluster.Membership // nil = standalone
	Host       *replica.Host
	Machine    *metadata.Machine
	Metadata   *replica.Group

	Store        *store.Store
	Router       *route.Router
	Broker       *broker.Broker
	Admin        *admin.Service
	Mirrors      *mirror.Service
	Queues       *queue.Service
	Transactions *transaction.Service
	Upkeep       *upkeep.Service
	Registry     *registry.Service // nil = not offered

	// Gateway is the *tcp.Gateway, whose package stands above this one.
	Gateway any
}
