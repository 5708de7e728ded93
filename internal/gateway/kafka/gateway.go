package kafka

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/internal/auth/principal"
	"github.com/whippetmq/whippet/internal/base/loglimit"
	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/base/socket"
	"github.com/whippetmq/whippet/internal/gateway"
	"github.com/whippetmq/whippet/internal/gateway/issuer"
	"github.com/whippetmq/whippet/internal/node/admin"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/state/diagnosis"
)

// Config configures a Gateway. The fields from Scram on are optional.
type Config struct {
	Broker *broker.Broker
	Admin  *admin.Service
	Logger *slog.Logger
	Memory *memory.Accounts
	Limits *gateway.Limits

	Replica          uint8         // this node's replica id, which is its broker id
	MaxRequest       int           // the size of the largest Produce request
	HandshakeTimeout time.Duration // for TLS and authentication together, where a client must present credentials
	// MaxTransactionTimeout limits the timeout that a transactional producer may ask for.
	MaxTransactionTimeout time.Duration

	Scram      bool             // SCRAM credentials can be set
	Issuers    *issuer.Verifier // for SASL/OAUTHBEARER
	AutoCreate bool             // Metadata requests create missing topics
	// FollowerFetch lets consumers with a rack read from the followers in that zone.
	FollowerFetch bool

	// ServeSwitched serves a connection in Iggy's protocol until it ends: see SwitchTag.
	ServeSwitched  func(net.Conn, *broker.Switched)
	AnonymousAdmin bool // see broker.SwitchOptions
}

// Node is the address of a node as the clients of one listener are told it.
type Node struct {
	ID   int32
	Host string
	Port int32
	Rack string // its zone, or empty
}

// Listener is a source of connections.
type Listener struct {
	net.Listener

	// Nodes returns the addresses to advertise to a client.
	Nodes func(client netip.Addr) []Node

	Name           string           // for logs
	Mechanisms     []string         // of SASL
	AnonymousUser  string           // the user of connections without SASL or a certificate that logs in; empty = they are refused
	Principals     *principal.Rules // name the user of a client certificate, which TLS has verified; nil = certificates do not log in
	MaxConnections int64            // 0 = only the node's limit applies

	RequiresCertificate bool // TLS refuses a client without one
}

// Gateway is a set of running listeners and their connections.
type Gateway struct {
	cfg       Config
	listeners []Listener
	apis      apiTable
	warnings  *loglimit.Limit

	waits           *waitBudget
	fetchSessions   *waitBudget // divides the fetches account among users
	fetchSessionIDs atomic.Uint32
	shareSessions   *shareSessions

	maxBatch      int           // limits a batch both as it is stored and unpacked
	decompressing chan struct{} // a semaphore that bounds the memory of batch validation
	searching     chan struct{} // the same for searches by record timestamp

	ctx    context.Context // ends with Close
	cancel context.CancelFunc
	abort  context.CancelFunc // cuts off all connections
	wg     sync.WaitGroup
	active atomic.Int64 // connections
	conns  sync.Map     // a set of *conn

	leaving      context.Context // ends with ReleaseFollowerFetches
	beginLeaving context.CancelFunc

	leadsNothing atomic.Bool // as of the last CloseStuck

	readAhead socket.ReadAheadPool
}

// Serve accepts connections from the listeners, which it takes over, until Close.
func Serve(cfg Config, listeners ...Listener) *Gateway {
	bodies := cfg.Memory[memory.Bodies].Size
	g := &Gateway{cfg: cfg, listeners: listeners, apis: newAPITable(), warnings: loglimit.New(20, time.Minute)}
	g.maxBatch = cfg.Broker.KafkaBatchLimit()
	// There is at least one slot, because maxBatch is at most half of bodies.
	g.decompressing = make(chan struct{}, min(int64(runtime.GOMAXPROCS(0)), bodies/int64(2*g.maxBatch)))
	g.searching = make(chan struct{}, maxTimeSearches)
	g.waits = newWaitBudget(&cfg.Memory[memory.Requests])
	g.fetchSessions = &waitBudget{free: cfg.Memory[memory.Fetches].Size, byUser: map[uint32]int64{}}
	g.shareSessions = newShareSessions(&cfg.Memory[memory.Fetches], g.fetchSessions, cfg.Broker.NewLockToken)
	cfg.Broker.SetIsolationCheck(g.shareSessions.holdsIsolated)
	g.apis.measure(cfg.Broker)
	// Shutdown has two stages: the end of g.ctx stops reading, and the end of aborted also drops the requests in progress.
	aborted, abort := context.WithCancel(context.Background())
	g.abort = abort
	g.ctx, g.cancel = context.WithCancel(aborted)
	g.leaving, g.beginLeaving = context.WithCancel(g.ctx)
	for _, ln := range listeners {
		g.wg.Go(func() { g.accept(aborted, ln) })
	}
	return g
}

// accept serves one listener until it is closed. The limit on connections is shared with the node's other gateways.
func (g *Gateway) accept(aborted context.Context, ln Listener) {
	const retry = 100 * time.Millisecond
	var open atomic.Int64 // connections of this listener
	for {
		nc, err := ln.Accept()
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil: // out of descriptors or memory
			g.warnings.Log(g.cfg.Logger.Warn, "accept failed", "transport", "Kafka", "error", err)
			select {
			case <-time.After(retry):
			case <-g.ctx.Done():
				return
			}
		case g.refusesClients():
			_ = nc.Close()
		case ln.MaxConnections > 0 && open.Load() >= ln.MaxConnections:
			g.warnings.Log(g.cfg.Logger.Warn, "connection refused: connections_max of the Kafka listener reached",
				"listener", ln.Name, "limit", ln.MaxConnections)
			g.cfg.Broker.ObserveRefusal(diagnosis.ConnectionLimit{Listener: ln.Name})
			_ = nc.Close()
		case !g.cfg.Limits.AddConnection():
			g.warnings.Log(g.cfg.Logger.Warn, "connection refused: message_bus.connections_max reached", "limit", g.cfg.Limits.MaxConnections)
			_ = nc.Close()
		default:
			g.active.Add(1)
			open.Add(1)
			order := g.cfg.Broker.OrderConnection() // here, because goroutines may start in any order
			g.wg.Go(func() {
				defer g.active.Add(-1)
				defer open.Add(-1)
				defer g.cfg.Limits.RemoveConnection()
				g.serve(aborted, nc, ln, order)
			})
		}
	}
}

// Close stops accepting and reading, answers the requests that were read, and closes the connections. If ctx ends first, it cuts them off.
func (g *Gateway) Close(ctx context.Context) error {
	defer g.abort()
	for _, ln := range g.listeners {
		_ = ln.Close() // may be closed already
	}
	g.cancel()
	var left atomic.Int64
	defer context.AfterFunc(ctx, func() {
		left.Store(g.active.Load())
		g.abort()
	})()
	if g.wg.Wait(); left.Load() > 0 {
		return fmt.Errorf("close Kafka gateway: %d connections cut off: %w", left.Load(), context.Cause(ctx))
	}
	return nil
}
