package replica

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
)

// A node that was told to stop may be killed before Close has finished, and return on another machine with only its flushed data. It
// then must not count as having lost power: its replicas could not vote, and those without peers would skip offsets.

// errLogUnavailable means that a log cannot be flushed now: it is being opened, replaced or closed, awaits a repair, or is fenced.
var errLogUnavailable = errors.New("a replica is not running")

// FlushForShutdown makes everything that the node has acknowledged durable, and records that. For the rest of the host's life, each write
// is flushed before it is acknowledged, so the record stays true. After an error nothing is recorded, and it may be called again.
// It must return before Close is called, and does not work in a manual host.
func (h *Host) FlushForShutdown(ctx context.Context) error {
	// Acknowledgements do not wait for this first round, which may be long. If the disk hangs, they go on, and so does the handover.
	err := h.flushLogs(ctx)
	if err != nil {
		return err
	}
	h.flushesAll.Store(true)
	// A shard may have read the flag just before it was set, and acknowledge an unflushed write. It starts the flush of that log afterwards.
	err = h.flushLogs(ctx)
	if err != nil {
		return err
	}
	return h.dir.MarkFlushed()
}

// flushLogs flushes the logs that may have cached writes. One that is opened later is flushed by that.
func (h *Host) flushLogs(ctx context.Context) error {
	groups, complete := h.openGroups()
	if !complete || h.Unflushed() {
		return errLogUnavailable
	}
	groups = slices.DeleteFunc(groups, func(g *Group) bool { return !g.mayHaveCached() })
	outcomes := make(chan error, len(groups))
	for _, g := range groups {
		posted := g.shard.do(func(*shard) {
			g.flushWaiters = append(g.flushWaiters, outcomes)
			g.flushForWaiters()
		})
		if !posted {
			return ErrStopped
		}
	}
	var first error
	for range groups {
		select {
		case err := <-outcomes:
			if first == nil {
				first = err
			}
		case <-ctx.Done():
			return fmt.Errorf("flush the logs: %w", ctx.Err())
		}
	}
	return first
}

// openGroups returns the running groups in the order of their ids. complete is false while another is starting or stopping.
func (h *Host) openGroups() (groups []*Group, complete bool) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	for _, id := range slices.Sorted(maps.Keys(h.groups)) {
		if h.groups[id] == nil {
			return nil, false
		}
		groups = append(groups, h.groups[id])
	}
	return groups, true
}

// flushForWaiters starts a flush if somebody waits for one. A busy checkpointer calls it again when its task is done.
func (g *Group) flushForWaiters() {
	switch {
	case len(g.flushWaiters) == 0 || g.keeping:
	case !g.phase.active() || g.closing():
		answer(g.flushWaiters, errLogUnavailable)
		g.flushWaiters = nil
	default:
		g.startTask(groupTask{g: g, flush: true, appended: g.log.Appended()})
	}
}

// answer never blocks: each channel has room for all of its outcomes.
func answer(waiters []chan<- error, outcome error) {
	for _, w := range waiters {
		w <- outcome
	}
}
