package healthcheck

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/internal/base/task"
	"github.com/whippetmq/whippet/internal/node/admin/handler"
	"github.com/whippetmq/whippet/internal/state/diagnosis"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

const (
	// healthInterval is the time between two health checks for the metrics.
	healthInterval = 15 * time.Second
	// watchedFor is how long they continue after a scrape. It exceeds any usual interval between scrapes.
	watchedFor = 10 * time.Minute
)

// healthWatch runs the health check for the metrics. A scrape does not wait for it, because a node that hangs delays it for seconds.
type healthWatch struct {
	scraped atomic.Pointer[time.Time]
	counts  atomic.Pointer[[]diagnosis.Count] // nil while this node does not check
	wake    chan struct{}                     // has room for one request to check now
}

// FindingCounts returns, on the controller, the number of cases of each kind in the last health check, once there has been one. A node that
// knows no controller reports only that, since it may be the one that is cut off.
func (s *Service) FindingCounts() []diagnosis.Count {
	s.checks.scraped.Store(new(time.Now()))
	if s.cfg.Store.Metadata().Leadership().Leader == 0 {
		return []diagnosis.Count{{Kind: diagnosis.NoController, Failure: true, Cases: 1}}
	}
	if !handler.LeadsMetadata(s.cfg.Store, s.cfg.Peers) {
		return nil
	}
	counts := s.checks.counts.Load()
	if counts != nil {
		return *counts
	}
	task.Signal(s.checks.wake)
	return nil
}

// WatchHealth keeps FindingCounts up to date for as long as that is called, and dates the lost transactions, until ctx ends.
func (s *Service) WatchHealth(ctx context.Context) {
	ticker := time.NewTicker(healthInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		case <-s.checks.wake:
		}
		s.cfg.NodeWatch.SampleLostTransactions()
		scraped := s.checks.scraped.Load()
		if scraped == nil || time.Since(*scraped) > watchedFor || !handler.LeadsMetadata(s.cfg.Store, s.cfg.Peers) {
			s.checks.counts.Store(nil)
			continue
		}
		cat := s.cfg.Metadata.Catalog()
		info := &wire.ClusterInfo{Nodes: s.cfg.Broker.NodeInfos(cat)}
		s.checkHealth(ctx, inspector{handler.Asker{User: metadata.RootUser}, cat, func(*metadata.Topic) bool { return true }}, info)
		s.checks.counts.Store(new(diagnosis.Counts(info.Health.Diagnosis)))
	}
}
