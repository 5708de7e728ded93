package broker

import (
	"cmp"
	"context"
	"log/slog"
	"net/netip"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/whippetmq/whippet/internal/auth/audit"
	"github.com/whippetmq/whippet/internal/auth/credential"
	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/base/loglimit"
	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/base/task"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/queue"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/node/transaction"
	"github.com/whippetmq/whippet/internal/node/upkeep"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/protocol/recordbatch"
	"github.com/whippetmq/whippet/internal/state/coordinator"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// Waits of requests.
const (
	readWait      = store.ReadWait
	partitionWait = store.StartWait
	followWait    = store.SyncWait
	commitWait    = store.CommitWait
	// loginWait bounds the password check of a login.
	loginWait = 10 * time.Second
	// requests is the default of Config.Requests.
	requests = 256
	// groupWait is the default of the two timeouts of consumer groups.
	groupWait = 30 * time.Second
)

// Config of a Broker. Everything without a word on zero must be set.
type Config struct {
	Metadata *metadata.Machine
	Store    *store.Store
	Router   *route.Router
	Hasher   *credential.Hasher
	Clock    clock.Clock
	Logger   *slog.Logger // nil = nothing is logged
	Audit    *audit.Log   // nil = there is no audit log
	Memory   *memory.Accounts

	Transactions *transaction.Service
	Queues       *queue.Service
	Upkeep       *upkeep.Service

	Replica   uint8
	ClusterID wire.U128
	// Roster is what a client at an address is told of the nodes; the first one is this node on a node of its own.
	Roster func(client netip.Addr) wire.Roster
	// Zone is that of this node's configuration. The node table has it only in a cluster.
	Zone string
	// KafkaListeners returns what each node advertises to a Kafka client at an address, by replica ID; nil = nothing.
	KafkaListeners func(client netip.Addr) map[uint8][]wire.KafkaListener
	// Start returns this start of the node as node.meta has it. It changes if the data directory turns out to be outdated.
	Start func() metadata.NodeStart
	// Version of the server that clients are told, 1 to 255 bytes.
	Version string
	// DataDir is whose disk the statistics describe.
	DataDir     string
	Diagnostics Diagnostics
	// DiskStalled reports whether a flush has hung for too long; nil = never.
	DiskStalled func() bool
	// MaxFrame is the frame limit, header included; 0 = 64 MiB.
	MaxFrame int
	Peers    cluster.Peers
	// Scram derives SCRAM credentials from each new password (kafka.scram).
	Scram bool
	// Forwarding enables forwarding the writes of clients that cannot route to the leader (cluster.forwarding). Logins and logouts are
	// always forwarded.
	Forwarding bool
	// Forwarded reports whether a client may be unable to reach the advertised addresses (cluster.forwarded_networks). May be nil.
	Forwarded func(client netip.Addr) bool
	// Heartbeat is the interval at which clients must send a request; 0 = silent clients are never evicted.
	Heartbeat time.Duration
	// SessionLease is how long a leased session lives while no node hears from it; 0 = 36 s.
	SessionLease time.Duration
	// RebalanceTimeout is how long a member of a consumer group may take to commit what it has polled before a partition goes to
	// another member without that; 0 = 30 s.
	RebalanceTimeout time.Duration
	// SessionTimeout is how long a node may hang before its clients lose their memberships; 0 = 30 s.
	SessionTimeout time.Duration
	// ListExpiredTokens is how long a personal access token is still listed after it has expired.
	ListExpiredTokens time.Duration
	// Requests is how many requests of one connection its gateway accepts before it stops reading. Up to half may be long polls. 0 = 256.
	Requests int
	Fetches  FetchLimits
	// Encrypted reports whether new messages are encrypted at rest.
	Encrypted bool
	// FileLimit is the process's limit of open files; 0 = unknown.
	FileLimit uint64

	Mirrors     Mirrors
	ObjectStore ObjectStore
}

// Mirrors is what the clients of a mirrored topic need from its source.
type Mirrors interface {
	// Forward has the source append a batch; see [KafkaPartition.Forward].
	Forward(t *metadata.Topic, part *store.Partition, batch recordbatch.Batch, resumes bool, to Answer) error
	// HandOver takes a consumer group over from the source; see [Access.HandOver].
	HandOver(ctx context.Context, group string, origin coordinator.GroupOrigin) error
}

// ObjectStore is what topic changes and readiness probes need to know about the store of tiered topics.
type ObjectStore interface {
	// Prepare checks the store before a topic is tiered.
	Prepare(context.Context) error
	// StartedWithoutAccess reports whether only other nodes may have reached the store since this one started.
	StartedWithoutAccess() bool
	// AccessProblem returns why this node cannot use the store, or "".
	AccessProblem() string
}

// Broker serves the requests of all connections of a node. Its methods may be
// called from any goroutine.
type Broker struct {
	cfg     Config
	started time.Time
	stats   statistics

	commands map[wire.Code]*Command // immutable once there are connections

	meta               *store.Replica // of the metadata group
	retrier            sendRetrier
	logouts            *semaphore.Weighted // in flight to the metadata leader
	parking            *parking
	fetches            *Fetches
	refusals           *refusals
	ready              readiness
	meters             meters
	leases             leases
	refusedConnections refusalHistory
	unreachable        unreachableHistory
	quotas             nodeQuotas
	resets             routeResets

	producerIDs producerIDs
	kafkaOrder  coordinator.Connections

	limitWarnings *loglimit.Limit

	userCreation userCreation
	// archiving is held while a diagnostic archive is made.
	archiving sync.Mutex
	// regrouped wakes reconcileGroups; capacity 1.
	regrouped chan struct{}

	ctx    context.Context // ends with Close; parent of every wait
	cancel context.CancelFunc
	wg     sync.WaitGroup // send queues that wait, and the heartbeat watch

	sends, offsets sync.Pool // free lists

	nextID atomic.Uint32
	mu     sync.RWMutex
	conns  map[uint32]*Conn
	closed bool // no goroutine is started any more
}

// New returns a broker, which serves connections after [Broker.Start].
func New(cfg Config) *Broker {
	if cfg.Start == nil {
		cfg.Start = func() metadata.NodeStart { return metadata.NodeStart{Replica: cfg.Replica} }
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	cfg.RebalanceTimeout, cfg.SessionTimeout = cmp.Or(cfg.RebalanceTimeout, groupWait), cmp.Or(cfg.SessionTimeout, groupWait)
	cfg.SessionLease = cmp.Or(cfg.SessionLease, defaultLease)
	cfg.Requests, cfg.MaxFrame = cmp.Or(cfg.Requests, requests), cmp.Or(cfg.MaxFrame, wire.DefaultMaxFrame)
	b := &Broker{cfg: cfg, started: time.Now(), conns: map[uint32]*Conn{}, regrouped: make(chan struct{}, 1),
		ready: readiness{turn: make(chan struct{}, 1)}}
	b.ctx, b.cancel = context.WithCancel(context.Background())
	b.meta = cfg.Store.Metadata()
	b.commands = map[wire.Code]*Command{}
	b.registerCommands()
	b.retrier = sendRetrier{queues: map[*sendQueue]struct{}{}, wake: make(chan struct{}, 1)}
	b.limitWarnings = loglimit.New(10, time.Minute)
	b.logouts = semaphore.NewWeighted(maxLogouts)
	b.parking, b.fetches = newParking(b), newFetches(cfg.Fetches)
	cfg.Router.HandleWatches(b.parking.parkWatch)
	b.refusals = newRefusals()
	b.userCreation.turn = make(chan struct{}, 1)
	b.meters.init()
	b.quotas.init(b)
	b.resets.b = b
	b.leases.b, b.leases.links = b, map[wire.U128]int{}
	hasLinkCall.Handle(cfg.Router, b.serveHasLink)
	leasesCall.Handle(cfg.Router, b.leases.accept)
	return b
}

// Start starts the background work of the broker and its router. All commands and calls between nodes must be registered by then.
func (b *Broker) Start() {
	cfg := &b.cfg
	cfg.Router.Start(cfg.Metadata)
	b.wg.Go(b.leases.run)
	b.wg.Go(func() { b.retrier.run(b) })
	b.wg.Go(b.reconcileGroups)
	b.wg.Go(b.watchLogins)
	b.wg.Add(1)
	go b.parking.run()
	cfg.Metadata.Subscribe(func(*metadata.Catalog) { task.Signal(b.regrouped) })
	cfg.Metadata.Subscribe(func(*metadata.Catalog) { b.parking.nudge() })
	if cfg.Heartbeat > 0 {
		b.wg.Go(b.watch)
	}
}

// Close ends every wait and waits for the broker's goroutines. Gateways are closed before.
func (b *Broker) Close() {
	b.mu.Lock()
	b.closed = true
	b.mu.Unlock()
	ctx, cancel := context.WithTimeout(b.ctx, leaveWait)
	defer cancel()
	_ = b.logouts.Acquire(ctx, maxLogouts) // after the timeout, their sessions stay in the table
	b.cancel()
	b.wg.Wait()
}

// leaveWait is how long Close waits for the logouts of closed connections.
const leaveWait = time.Second

// spawn runs f on a goroutine that Close waits for; false = the broker closes.
func (b *Broker) spawn(f func()) bool {
	b.mu.RLock()
	defer b.mu.RUnlock()
	if b.closed {
		return false
	}
	b.wg.Go(func() {
		growStack()
		f()
	})
	return true
}

// Connect takes in a new connection, which its gateway has to close.
func (b *Broker) Connect(p Peer) *Conn {
	c := &Conn{b: b, peer: p, id: b.nextID.Add(1), numbers: new(numbers)}
	c.ctx, c.cancel = context.WithCancel(command.WithClient(b.ctx, p.Left))
	c.Routes.c, c.Detached.c = c, c
	c.forwarded.Store(c.inForwardedNetwork())
	c.auth = authenticator{cfg: &b.cfg, refusals: b.refusals, ctx: c.ctx, address: p.Address, transport: p.Transport}
	c.audit.c, c.auth.audit = c, &c.audit
	c.budget = b.cfg.Store.NewBudget(c.countDelivered)
	if p.Switched != nil {
		c.takeOver(p.Switched.from)
	}
	c.BeginRequest()
	b.mu.Lock()
	b.conns[c.id] = c
	b.mu.Unlock()
	return c
}

func (b *Broker) disconnect(c *Conn) {
	b.quotas.connections.remove(&c.quotas.counted)
	b.mu.Lock()
	delete(b.conns, c.id)
	b.mu.Unlock()
}

// connections lists the connections by id.
func (b *Broker) connections() []*Conn {
	b.mu.RLock()
	list := make([]*Conn, 0, len(b.conns))
	for _, c := range b.conns {
		list = append(list, c)
	}
	b.mu.RUnlock()
	slices.SortFunc(list, func(x, y *Conn) int { return int(int64(x.id) - int64(y.id)) })
	return list
}

// ConnectionCount is the number of connections.
func (b *Broker) ConnectionCount() int {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return len(b.conns)
}

// position is the metadata position that replies carry.
func (b *Broker) position() uint64 { return b.cfg.Metadata.Applied() }

// watch evicts silent members of consumer groups. It checks four times per heartbeat interval, so after 1.2 to 1.5 intervals.
func (b *Broker) watch() {
	for clock.Sleep(b.ctx, max(time.Millisecond, b.cfg.Heartbeat/4)) {
		limit := int64(time.Since(b.started)) - int64(b.cfg.Heartbeat)*6/5
		for _, c := range b.connections() {
			bound := c.bound.Load()
			if bound != nil && !bound.leased && c.seen.Load() < limit && len(b.cfg.Metadata.Memberships(bound.client)) > 0 {
				c.evictMember(bound)
			}
		}
	}
}

// since is the time since the broker's start.
func (b *Broker) since() time.Duration { return time.Since(b.started) }

// growStack grows a new goroutine's stack to the size that a poll needs. Growing costs time for each frame, so one step at the start is
// much cheaper than several deep in the read path.
//
//go:noinline
func growStack() {
	var frame [10 << 10]byte
	runtime.KeepAlive(&frame)
}

// Now returns the node time, which gateways use for timestamps.
func (b *Broker) Now() time.Time { return time.UnixMicro(int64(b.cfg.Clock.Now())) }

// Now is [Broker.Now].
func (a *Access) Now() time.Time { return a.c.b.Now() }
