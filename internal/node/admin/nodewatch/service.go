// Package nodewatch samples this node's disk and lost transactions, and gathers its warnings for the health check.
package nodewatch

import (
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/node/admin/groupwatch"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/keeper"
	"github.com/whippetmq/whippet/internal/node/mirror"
	"github.com/whippetmq/whippet/internal/node/queue"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/node/transaction"
	"github.com/whippetmq/whippet/internal/node/upkeep"
	"github.com/whippetmq/whippet/internal/state/diagnosis"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

// Config has the dependencies of a [Service].
type Config struct {
	Broker       *broker.Broker
	Metadata     *metadata.Machine
	Store        *store.Store
	Peers        cluster.Peers
	Clock        clock.Clock
	Mirrors      *mirror.Service
	Keeper       *keeper.Keeper
	Transactions *transaction.Service
	Queues       *queue.Service
	Upkeep       *upkeep.Service

	GroupWatch *groupwatch.Service

	// MatchesGroups is set if a trusted issuer of this node has a groups_claim.
	MatchesGroups bool
	// TrustsIssuers is set if this node has any trusted issuer.
	TrustsIssuers bool
	// Machine names the machine of this node, or is "".
	Machine string
	// Crashes are those of this node before its start, by Clock.
	Crashes diagnosis.Crashes
	// MemoryLimits returns those of this node; nil = they are unknown.
	MemoryLimits func() diagnosis.MemoryLimits
	// Certificates returns the state of this node's certificates without blocking; nil = it has none.
	Certificates func() []Certificate
	// DiskSpace measures the file system of the data directory. It may block.
	DiskSpace func() (free, total uint64, err error)
}

// Service has the operations. Its methods may be called from any goroutine.
type Service struct {
	cfg     Config
	started time.Time

	lost     lostTransactions
	disk     atomic.Pointer[diagnosis.Disk]            // nil until the first sample
	registry atomic.Pointer[func() diagnosis.Registry] // nil without a schema registry
}

// New registers no command and starts no goroutine.
func New(cfg Config) *Service { return &Service{cfg: cfg, started: time.Now()} }
