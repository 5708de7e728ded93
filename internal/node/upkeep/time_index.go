package upkeep

import (
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
)

// indexPauseFactor is the ratio of pauses to reads, which limits indexing to a twentieth of one core or of the disk's time.
const indexPauseFactor = 19

// timeIndexLoop completes the time indexes of all local replicas, since any may become the leader. Most records are indexed when they are
// applied. That leaves compressed or encrypted Iggy batches, compacted records, and logs from a snapshot or an older release.
func (s *Service) timeIndexLoop() {
	ctx, interval := s.tasks.Context(), min(s.cfg.Retention.Interval, time.Minute)
	for clock.Sleep(ctx, interval) {
		for _, part := range s.cfg.Store.Running() {
			began := time.Now()
			part.CompleteTimeIndex(ctx, func() bool {
				clock.Sleep(ctx, min(indexPauseFactor*time.Since(began), interval))
				began = time.Now()
				return ctx.Err() == nil
			})
			if ctx.Err() != nil {
				return
			}
		}
	}
}
