package admin

import (
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/keeper"
	"github.com/whippetmq/whippet/internal/node/mirror"
	"github.com/whippetmq/whippet/internal/node/queue"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/scrub"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/node/transaction"
	"github.com/whippetmq/whippet/internal/node/upkeep"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/diagnosis"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// Config has the parts of the node on which the commands work.
type Config struct {
	Broker   *broker.Broker
	Metadata *metadata.Machine
	Store    *store.Store
	Router   *route.Router
	Peers    cluster.Peers
	Clock    clock.Clock
	Logger   *slog.Logger
	Memory   *memory.Accounts
	Mirrors  *mirror.Service
	Keeper   *keeper.Keeper
	Scrubber *scrub.Scrubber

	Transactions *transaction.Service
	Queues       *queue.Service
	Upkeep       *upkeep.Service

	// KafkaPartitions is the default number of partitions of a topic that is created by its Kafka name; 0 = 1.
	KafkaPartitions int
	// KafkaTopicConfigs are the default configs of such a topic.
	KafkaTopicConfigs map[string]string
	// MatchesGroups is set if a trusted issuer of this node has a groups_claim.
	MatchesGroups bool
	// TrustsIssuers is set if this node has any trusted issuer.
	TrustsIssuers bool
	// Machine names the machine of this node, or is "".
	Machine string
	// Crashes are those of this node before its start, by Clock.
	Crashes diagnosis.Crashes
	// LinkRejection is [cluster.Mesh.Rejection]; nil = no link is rejected.
	LinkRejection func(node uint64) error
	// MemoryLimits returns those of this node; nil = they are unknown.
	MemoryLimits func() diagnosis.MemoryLimits
	// SchemaRegistry is the URL of this node's registry listener, or "".
	SchemaRegistry string
	// Certificates returns the state of this node's certificates without blocking; nil = it has none.
	Certificates func() []Certificate
	// DiskSpace measures the file system of the data directory. It may block.
	DiskSpace func() (free, total uint64, err error)
	// OutOfInodes reports whether that file system is full for lack of inodes. It does not block.
	OutOfInodes func() bool
	Events      *cluster.Events
}

// Service has the operations. Its methods may be called from any goroutine.
type Service struct {
	cfg     Config
	started time.Time

	intent        atomic.Uint32          // a shutdownIntent
	shutdownDelay atomic.Pointer[string] // why this node waits to stop; nil = it does not

	lagging lagging
	traffic topicTotals
	groups  groupWatch
	lost    lostTransactions
	checks  healthWatch
	disk    atomic.Pointer[diagnosis.Disk] // nil until the first sample

	registry atomic.Pointer[func() diagnosis.Registry] // nil without a schema registry
}

var (
	readServers   = broker.OnCluster(metadata.ActionReadServers)
	manageServers = broker.OnCluster(metadata.ActionManageServers)
)

// New registers the commands with the broker, and their calls with the router. Neither must have started.
func New(cfg Config) *Service {
	s := &Service{cfg: cfg, started: time.Now()}
	s.checks.wake = make(chan struct{}, 1)
	s.registerACLs()
	s.registerQuotas()
	s.registerTokens()
	s.registerKafkaTopics()
	s.registerKafkaGroups()
	s.registerTransactions()
	s.registerQueues()
	s.registerQueueSchedule()
	s.registerMirrors()
	s.registerTiering()
	s.registerScrub()
	s.registerPlacement()
	s.registerBackup()
	s.registerPins()
	s.registerClusterInfo()
	s.registerStatus()
	s.registerActivity()
	s.registerLags()
	s.registerShutdown()
	return s
}

// replica returns this node's replica ID.
func (s *Service) replica() uint8 { return uint8(s.cfg.Peers.Self() - 1) }

// partition returns a partition of t, whether or not this node has a replica.
func (s *Service) partition(t *metadata.Topic, mp metadata.Partition) *route.Partition {
	return s.cfg.Router.Partition(store.KeyOf(t, mp))
}

// coarse gives a refusal a code that all clients know.
func coarse(err error) error {
	if refusal, ok := errors.AsType[*wire.Refusal](err); ok {
		return &wire.Refusal{Code: command.Coarse(refusal.Code), Reason: refusal.Reason}
	}
	return err
}
