package queue

import (
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/base/task"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

// sweepInterval is how often a node forgets the queues that have been deleted.
const sweepInterval = time.Minute

// Config configures a Service. All fields are required.
type Config struct {
	Store  *store.Store
	Router *route.Router
	Peers  cluster.Peers
}

// Service serves the queues on one node. Its methods may be called from any goroutine.
type Service struct {
	cfg           Config
	tasks         *task.Group
	holdsIsolated atomic.Pointer[func(ShareMember) bool] // nil without a Kafka listener

	mu     sync.Mutex
	queues map[queueKey]*Queue // those that have been used on this node
}

// New registers the calls between nodes.
func New(cfg Config) *Service {
	s := &Service{cfg: cfg, tasks: task.NewGroup(), queues: map[queueKey]*Queue{}}
	cfg.Router.Handle(cluster.CodeAcquire, s.serveAcquire)
	cfg.Router.HandleQueueWatches(s.serveQueueWatch)
	acknowledgeCall.Handle(cfg.Router, s.serveAcknowledge)
	holdsIsolatedCall.Handle(cfg.Router, s.serveHoldsIsolated)
	progressQuery.Handle(cfg.Router, runProgress)
	resetQuery.Handle(cfg.Router, runReset)
	exportQuery.Handle(cfg.Router, runExport)
	importQuery.Handle(cfg.Router, runImport)
	return s
}

// Start begins to send dead letters.
func (s *Service) Start() {
	s.cfg.Store.SetDeadLetterSender(s.sendDeadLetters)
	s.tasks.Go(func() {
		for clock.Sleep(s.tasks.Context(), sweepInterval) {
			s.dropDeleted(s.cfg.Store.Catalog())
		}
	})
}

// Close ends the watches. Messages that have not been returned yet stay locked until their locks expire.
func (s *Service) Close() { s.tasks.Close() }

// Subscribed is a queue on a topic.
type Subscribed struct {
	Topic *metadata.Topic
	metadata.Subscription
}

// Queue returns the queue of a subscription in this node's catalog.
func (s *Service) Queue(sub Subscribed) *Queue {
	key := queueKey{sub.Topic.Stream, sub.Topic.ID, sub.ID}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.queues[key] == nil {
		s.queues[key] = &Queue{queueKey: key, s: s}
	}
	return s.queues[key]
}

func (s *Service) dropDeleted(cat *metadata.Catalog) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.queues, func(k queueKey, _ *Queue) bool { return k.subscription <= cat.Index() && k.findTopic(cat) == nil })
}
