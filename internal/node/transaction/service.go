package transaction

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/internal/base/loglimit"
	"github.com/whippetmq/whippet/internal/base/task"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/coordinator"
	"github.com/whippetmq/whippet/wire"
)

// Config configures a Service. All fields are required.
type Config struct {
	Store  *store.Store
	Router *route.Router
	Logger *slog.Logger
}

// Service runs the transaction protocol on one node. Its methods may be called from any goroutine.
type Service struct {
	cfg   Config
	tasks *task.Group

	delivering    atomic.Int32 // transactions, see maxDeliveries
	markerBacklog markerBacklog
	lostAborts    atomic.Uint64

	backlogLog, lostAbortLog *loglimit.Limit
}

// New registers the calls between nodes.
func New(cfg Config) *Service {
	s := &Service{cfg: cfg, tasks: task.NewGroup(), backlogLog: loglimit.New(10, time.Minute), lostAbortLog: loglimit.New(10, time.Minute)}
	grantCall.Handle(cfg.Router, serveGrant)
	initCall.Handle(cfg.Router, serveInit)
	beginCall.Handle(cfg.Router, serveBegin)
	writeCall.Handle(cfg.Router, s.serveWrite)
	endCall.Handle(cfg.Router, serveEnd)
	markersCall.Handle(cfg.Router, s.applyMarkers)
	outcomesCall.Handle(cfg.Router, serveOutcomes)
	return s
}

// Start begins to deliver markers and to check open transactions. All calls of the node must have been registered.
func (s *Service) Start() {
	s.cfg.Store.SetMarkerSender(s.beginDelivery)
	s.tasks.Go(s.outcomeLoop)
}

// Close abandons the markers that are due, which the coordinators' next leaders deliver.
func (s *Service) Close() { s.tasks.Close() }

// LostAborts counts the transactions that a participant on this node has aborted because log entries were lost.
func (s *Service) LostAborts() uint64 { return s.lostAborts.Load() }

// callCoordinator runs a call for a transactional id. It waits for the coordinator for at most the hold time.
func callCoordinator[In, Out any](
	ctx context.Context, r *route.Router, call *route.CoordinatorCall[In, Out], id string, in In,
) (Out, wire.ErrorCode) {
	ctx, cancel := context.WithTimeout(ctx, r.HoldTime())
	defer cancel()
	out, err := call.Call(ctx, r.CoordinatorOf(id), in)
	return out, wire.StatusOf(err)
}

// runAs is [store.CallLeaderAs] with the error as a status.
func runAs[T any](
	ctx context.Context, c *store.Coordinator, user store.Client, run func(*coordinator.Leader, coordinator.Caller, func(T, error)),
) (T, error) {
	result, err := store.CallLeaderAs(ctx, c, user, run)
	return result, route.ErrorOf(coordinator.Code(err))
}
