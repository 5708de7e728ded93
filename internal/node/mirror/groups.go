package mirror

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/base/pace"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

const (
	roundInterval = 5 * time.Second
	// roundPause is the least time between two rounds, and the most between two checks of the progress.
	roundPause = 500 * time.Millisecond
	// storeRoundTimeout keeps an unavailable coordinator or primary from delaying the other groups' next round.
	storeRoundTimeout = 4 * time.Second
)

var errSuperseded = errors.New("a later round has been stored")

// groupSync copies the committed offsets of a mirror's source, in rounds (see offsetRound). It runs on the metadata leader. Every round
// offers all offsets, and their owners log what has changed, so a new leader needs no state. Its methods may be called concurrently.
type groupSync struct {
	*link

	rounds    atomic.Uint64
	passed    atomic.Pointer[offsetRound] // the latest round of all topics that the mirror has passed
	hurry     chan struct{}               // capacity 1; a handover waits for the next round
	report    groupReport
	handovers handovers
	activity  *activity

	storing    *semaphore.Weighted // guards the fields below, so that no round overwrites a later one
	stored     uint64              // the number of the latest round that has been offered
	handedOver map[string]uint64   // the same for the groups that storeHandovers has taken from a later one
}

func newGroupSync(l *link) *groupSync {
	return &groupSync{
		link: l, hurry: make(chan struct{}, 1), activity: newActivity(l.topicsWhere((*metadata.Topic).ReadOnly)),
		storing: semaphore.NewWeighted(1), handedOver: map[string]uint64{},
	}
}

// run copies offsets until ctx ends.
func (g *groupSync) run(ctx context.Context) {
	var waiting *offsetRound
	for ; ctx.Err() == nil; clock.Sleep(ctx, roundPause) {
		switch _, m := g.mirror(); {
		case !g.hasWork(m):
			waiting = nil
			g.passed.Store(nil)
			g.report.clear()
		case m.Paused:
			waiting = nil
			g.report.setDelay(nil)
		default:
			next := time.Now().Add(roundInterval - roundPause)
			waiting = g.advance(ctx, m, waiting)
			awaitFor(ctx, g.hurry, time.Until(next))
		}
	}
}

// hasWork reports whether a mirror, which may be nil, has offsets to copy.
func (g *groupSync) hasWork(m *metadata.Mirror) bool {
	return m != nil && m.Groups != "" && len(g.topicsWhere((*metadata.Topic).ReadOnly)) > 0
}

// advance reads a round, and stores it if the mirror passes it in time. It returns the round that still waits, if any. That is the oldest
// one, because a mirror with a steady lag never passes the newest.
func (g *groupSync) advance(ctx context.Context, m *metadata.Mirror, waiting *offsetRound) *offsetRound {
	r, delay := g.readRound(ctx, m, (*metadata.Topic).ReadOnly, false)
	if delay == nil {
		g.report.setRead(m, r)
		g.storeHandovers(ctx, r)
		r.siblings = g.readSiblings(ctx, m)
		var targets offsetTargets
		if targets, delay = g.awaitPassed(ctx, r, roundInterval-roundPause); delay == nil {
			_ = g.store(ctx, r, targets) // the report has the failures
			g.report.setDelay(nil)
			return nil
		}
		g.storeDefaults(ctx, r)
	}
	if waiting != nil {
		if targets, err := g.awaitPassed(ctx, waiting, 0); err == nil {
			_ = g.store(ctx, waiting, targets) // as above
			waiting = nil
		} else if errors.Is(err, errUnknownEnd) {
			waiting = nil
		}
	}
	if ctx.Err() == nil && g.report.setDelay(delay) {
		g.Logger.Warn("mirror cannot copy the latest group offsets", "mirror", g.name, "error", delay)
	}
	return cmp.Or(waiting, r)
}

// awaitPassed waits for at most limit until the mirror and its siblings have passed a round's ends. Otherwise it returns the reason.
func (g *groupSync) awaitPassed(ctx context.Context, r *offsetRound, limit time.Duration) (offsetTargets, error) {
	deadline := time.Now().Add(limit)
	for attempt := 0; ; attempt++ {
		pause := pace.Backoff(attempt, pollInterval, roundPause)
		reports := g.progress(ctx)
		targets, err := r.targets(g.Store.Catalog().KafkaTopic, reports)
		if err == nil {
			err = r.checkSiblings(ctx)
		}
		if err == nil || errors.Is(err, errUnknownEnd) || time.Until(deadline) < pause || !clock.Sleep(ctx, pause) {
			return targets, err
		}
	}
}

// storeLast stores the round that a promotion has checked. Writes are paused meanwhile, so it fails rather than retry.
func (g *groupSync) storeLast(ctx context.Context, r *offsetRound) error {
	for {
		_, m := g.mirror()
		if m == nil || m.Groups == "" {
			return nil
		}
		targets, err := g.awaitPassed(ctx, r, roundInterval)
		if err == nil {
			err = g.store(ctx, r, targets)
		}
		if !errors.Is(err, errSuperseded) { // the later round may have failed in part, and has not asked for stable offsets
			return err
		}
		r, err = g.readLastRound(ctx, m, func(t *metadata.Topic) bool { return t.Mirror.State == wire.MirrorPromoting })
		if err != nil {
			return err
		}
	}
}

// readLastRound reads a round for the topics that are being promoted. It includes the other topics and the siblings only if there is a new
// commit, whose output they may have to hold.
func (g *groupSync) readLastRound(ctx context.Context, m *metadata.Mirror, promoted func(*metadata.Topic) bool) (*offsetRound, error) {
	r, err := g.readRound(ctx, m, promoted, true)
	if err != nil || r.repeats(cmp.Or(g.passed.Load(), new(offsetRound))) {
		return r, err
	}
	if r.partial {
		r, err = g.readRound(ctx, m, (*metadata.Topic).ReadOnly, true)
	}
	if err == nil {
		r.siblings = g.readSiblings(ctx, m)
	}
	return r, err
}

// store stores what it can of a round that the mirror has passed. It reports all failures, and returns the first.
func (g *groupSync) store(ctx context.Context, r *offsetRound, targets offsetTargets) error {
	if err := g.storing.Acquire(ctx, 1); err != nil {
		return err
	}
	defer g.storing.Release(1)
	if !g.confirmLeader(ctx) {
		return wire.ErrTransientNotAccepted
	}
	_, m := g.mirror()
	if m == nil || r.number < g.stored {
		return errSuperseded
	}
	groups := r.groups.where(func(name string, _ *sourceGroup) bool { return m.MatchesGroup(name) && g.handedOver[name] <= r.number })
	if r.handover {
		for name := range groups {
			g.handedOver[name] = r.number
		}
	} else {
		g.stored = r.number
		maps.DeleteFunc(g.handedOver, func(_ string, number uint64) bool { return number <= r.number })
	}
	result := g.offer(ctx, m, r, groups, targets, false)
	if !r.partial {
		g.passed.Store(r)
		g.report.setStored(m, r, result)
	}
	return cmp.Or(result.failure(), r.incomplete)
}

// confirmLeader keeps a deposed leader from storing an old round, which would look like a change at the source.
func (g *groupSync) confirmLeader(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, storeRoundTimeout)
	defer cancel()
	return g.Store.Metadata().ReadBarrier(ctx)
}

// status does no I/O. The age is that of the last round that was stored completely; -1 = none.
func (g *groupSync) status() (groups []wire.MirrorGroup, ageMillis int64, problems []string) {
	groups, ageMillis, problems = g.report.describe()
	return groups, ageMillis, append(problems, g.handovers.problems(time.Now())...)
}
