package backup

import (
	"context"
	"errors"
	"strings"
	"sync"
	"time"
)

// heartbeatEvery is far below staleAfter, for which a prune takes a backup's ID or heartbeat as a sign that it is running.
const heartbeatEvery = staleAfter / 8

var errSuspended = errors.New("the backup made no progress for over a day, so a prune may delete its files: repeat the command")

// heartbeat keeps a prune from taking the objects of a long backup for orphans. Each beat has a new name, which a locked bucket requires.
type heartbeat struct {
	store  Store
	backup string
	every  time.Duration

	mu   sync.Mutex
	last time.Time // has no monotonic reading, which would not count the time for which the machine sleeps
}

// beat writes a heartbeat if one is due. It fails if the last one may be stale before the backup can commit.
func (h *heartbeat) beat(ctx context.Context) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	now := time.Now().Round(0)
	switch silence := now.Sub(h.last); {
	case silence < h.every:
		return nil
	case silence > staleAfter-2*heartbeatEvery:
		return errSuspended
	}
	if err := putOnce(ctx, h.store, manifestName(h.backup+"."+newID(now), heartbeatExtension), nil); err != nil {
		return err
	}
	h.last = now
	return nil
}

// parseHeartbeat returns when a heartbeat's backup began, and whether the heartbeat is recent.
func parseHeartbeat(id string) (began time.Time, fresh bool) {
	backup, beat, _ := strings.Cut(id, ".")
	began, _ = time.Parse(idLayout, backup[:min(len(backup), len(idLayout))]) // the zero time protects all objects
	return began, !isStale(beat)
}
