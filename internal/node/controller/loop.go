package controller

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

const (
	// checkInterval is how often the loop looks for changes, and so the least time between two plans.
	checkInterval = 100 * time.Millisecond
	// failurePause is how long balancing waits after a node has failed or returned.
	failurePause = time.Minute
	// leadGrace is how long a new leader waits before it plans, since it may not have heard from every live node yet.
	leadGrace = 2 * time.Second
	// Disk usage is measured every busyUsageAge while replicas are to be moved, and every idleUsageAge otherwise.
	busyUsageAge = 10 * time.Second
	idleUsageAge = 2 * time.Minute
	// progressAge is how often the leaders of moving groups are asked which moves are stalled.
	progressAge = 2 * time.Second
	// callTimeout bounds a measurement and a proposal.
	callTimeout = 5 * time.Second
)

// Config of a [Loop]. All fields but Moves are required.
type Config struct {
	Policy  Policy
	Catalog func() *metadata.Catalog
	// Leads reports whether this node is the metadata leader.
	Leads  func() bool
	Status func(replica uint8) NodeStatus
	// FreeBytes asks the nodes for their free disk space, and Sizes the primaries for the sizes of partitions. Both omit what is unknown.
	FreeBytes func(context.Context) map[uint8]uint64
	Sizes     func(context.Context) map[replica.GroupID]uint64
	// Moves asks the leaders of moving groups for their progress.
	Moves func(context.Context) map[replica.GroupID]Progress
	// PrepareRemoval returns when a live node that is about to be removed has finished the sends that it forwards.
	PrepareRemoval func(ctx context.Context, replica uint8)
	// Propose returns once a command is applied.
	Propose func(context.Context, Command) error
	Logger  *slog.Logger
}

// Loop runs [Decide] on the metadata leader whenever its inputs change.
type Loop struct {
	cfg  Config
	free atomic.Pointer[map[uint8]uint64]

	// State of the current leadership.
	leadsSince      time.Time
	alive           map[uint8]bool // by node, of those that have started
	unfit           [256]bool
	maxReplicas     [256]int
	failedAt        time.Time
	sizes           map[replica.GroupID]uint64
	freeAt, sizesAt time.Time
	moves           map[replica.GroupID]Progress // the stalled ones
	movesAt         time.Time
	moving          bool // a group was moving at the last plan
	observed        *metadata.Catalog
	paused          bool // View.RecentFailure of the last plan
	stale           bool // the last plan is outdated
	deferred        bool // moves wait for disk space
}

// NewLoop returns a loop that is not running yet.
func NewLoop(cfg Config) *Loop { return &Loop{cfg: cfg} }

// FreeBytes returns a node's free disk space as last measured; 0 = unknown. It may be called from any goroutine.
func (l *Loop) FreeBytes(node uint8) uint64 {
	if free := l.free.Load(); free != nil {
		return (*free)[node]
	}
	return 0
}

// Run blocks until ctx ends.
func (l *Loop) Run(ctx context.Context) {
	ticker := time.NewTicker(checkInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			l.reconcile(ctx, time.Now())
		}
	}
}

func (l *Loop) reconcile(ctx context.Context, now time.Time) {
	cat := l.cfg.Catalog()
	switch {
	case !cat.NodeTable().Seeded() || !l.cfg.Leads():
		l.leadsSince, l.alive, l.sizes, l.sizesAt, l.observed = time.Time{}, nil, nil, time.Time{}, nil
		l.moves, l.moving = nil, false
		return
	case l.leadsSince.IsZero():
		l.leadsSince = now
	}
	l.observeCatalog(cat)
	if now.Sub(l.leadsSince) < leadGrace {
		return
	}
	l.observeNodes(cat.NodeTable(), now)
	if now.Sub(l.freeAt) >= idleUsageAge {
		l.measureFreeSpace(ctx, now)
		l.sizes = nil // they are as old
	}
	l.observeMoves(ctx, now)
	if !l.stale && (!l.deferred || now.Sub(l.sizesAt) < busyUsageAge) {
		return
	}
	l.stale, l.moving = false, anyMoving(cat)
	for _, command := range l.decide(ctx, cat, now) {
		if command.Operation == metadata.OpRemoveNode {
			l.prepareRemoval(ctx, cat)
		}
		ctx, cancel := context.WithTimeout(ctx, callTimeout)
		if err := l.cfg.Propose(ctx, command); err != nil {
			l.stale = true
			l.cfg.Logger.Debug("placement change not committed", "error", err)
		}
		cancel()
	}
}

// decide measures disk usage only if there is something to do regardless of it.
func (l *Loop) decide(ctx context.Context, cat *metadata.Catalog, now time.Time) []Command {
	view := NewView(cat.NodeTable().Nodes, l.cfg.Status)
	view.Moves, view.RecentFailure = l.moves, l.paused
	view.Size = func(replica.GroupID) uint64 { return 1 } // the least that a move can cost
	if l.deferred = false; len(Decide(cat, view, l.cfg.Policy)) == 0 {
		return nil
	}
	if now.Sub(l.sizesAt) >= busyUsageAge {
		l.measureFreeSpace(ctx, now)
		ctx, cancel := context.WithTimeout(ctx, callTimeout)
		l.sizes, l.sizesAt = l.cfg.Sizes(ctx), now
		cancel()
	}
	for id, status := range view.Nodes {
		status.FreeBytes = l.FreeBytes(id)
		view.Nodes[id] = status
	}
	view.Size = func(id replica.GroupID) uint64 { return l.sizes[id] }
	commands := Decide(cat, view, l.cfg.Policy)
	l.deferred = len(commands) == 0
	return commands
}

func (l *Loop) measureFreeSpace(ctx context.Context, now time.Time) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	free := l.cfg.FreeBytes(ctx)
	l.free.Store(&free)
	l.freeAt = now
}

// observeMoves notices moves that have stalled or resumed.
func (l *Loop) observeMoves(ctx context.Context, now time.Time) {
	if !l.moving || l.cfg.Moves == nil {
		l.moves, l.movesAt = nil, now
		return
	}
	if now.Sub(l.movesAt) < progressAge {
		return
	}
	moves := l.cfg.Moves(ctx)
	maps.DeleteFunc(moves, func(_ replica.GroupID, p Progress) bool { return !p.Stalled })
	l.stale = l.stale || !maps.Equal(moves, l.moves)
	l.moves, l.movesAt = moves, now
}

func anyMoving(cat *metadata.Catalog) bool {
	for p := range cat.Replicated() {
		if p.Moving() {
			return true
		}
	}
	return false
}

// observeNodes notices failures and returns. Those of nodes that are joining or declared dead do not pause balancing.
func (l *Loop) observeNodes(table *metadata.NodeTable, now time.Time) {
	if l.alive == nil {
		l.alive = map[uint8]bool{}
	}
	maps.DeleteFunc(l.alive, func(id uint8, _ bool) bool { return table.Node(id) == nil })
	for _, n := range table.Nodes {
		status := l.cfg.Status(n.ID)
		if status.Unfit != l.unfit[n.ID] || status.MaxReplicas != l.maxReplicas[n.ID] {
			l.unfit[n.ID] = status.Unfit
			l.maxReplicas[n.ID] = status.MaxReplicas
			l.stale = true
		}
		alive := status.Alive
		was, known := l.alive[n.ID]
		if n.State == metadata.NodeJoining || known && was == alive {
			continue
		}
		l.alive[n.ID], l.stale = alive, true
		if (known || !alive) && n.State == metadata.NodeActive {
			l.failedAt = now
		}
	}
	if paused := now.Sub(l.failedAt) < failurePause; paused != l.paused {
		l.paused, l.stale = paused, true
	}
}

// observeCatalog notices the changes that concern placement, and logs moves. Its cost depends on the size of the change.
func (l *Loop) observeCatalog(cat *metadata.Catalog) {
	old := l.observed
	if l.observed = cat; old == nil {
		l.stale = true
		return
	}
	if old == cat {
		return
	}
	if was, is := old.NodeTable(), cat.NodeTable(); was != is {
		l.stale = true
		l.logNodes(was, is)
		l.logMove(cat, metadata.MetadataRef, was.Metadata, is.Metadata)
	}
	if was, is := old.Coordinators(), cat.Coordinators(); len(was) != len(is) || len(is) > 0 && &was[0] != &is[0] {
		l.stale = true
		for i := range min(len(was), len(is)) {
			l.logMove(cat, metadata.CoordinatorRef(is[i]), was[i], is[i])
		}
	}
	for was, is := range cat.ChangedTopics(old) {
		if was.SameStorage(is) && old.ReplicationFactor(was) == cat.ReplicationFactor(is) {
			continue
		}
		if l.stale = true; was != nil && is != nil {
			for i := range min(len(was.Partitions), len(is.Partitions)) {
				l.logMove(cat, is.Ref(is.Partitions[i]), was.Partitions[i], is.Partitions[i])
			}
		}
	}
}

func (l *Loop) logMove(cat *metadata.Catalog, ref metadata.GroupRef, was, is metadata.Partition) {
	var event string
	switch {
	case was.Created != is.Created || was.Epoch() == is.Epoch() && was.Moving() == is.Moving():
		return
	case !slices.Equal(was.Members, is.Members):
		event = "move finished"
	case is.Moving() && !slices.Equal(is.Target(), is.Members):
		event = "move started"
	case !slices.Equal(was.Target(), is.Target()):
		event = "move cancelled"
	default:
		return
	}
	names := func(ids []uint8) (names []string) {
		for _, id := range ids {
			if n := cat.NodeTable().Node(id); n != nil {
				names = append(names, n.Name)
			}
		}
		return names
	}
	l.cfg.Logger.Info(event, "group", groupName(cat, ref), "from", names(was.Members), "to", names(is.Target()))
}

func (l *Loop) logNodes(was, is *metadata.NodeTable) {
	for _, old := range was.Nodes {
		switch n := is.Node(old.ID); {
		case n == nil || n.Joined != old.Joined:
			l.cfg.Logger.Info("node removed", "node", old.Name)
		case n.State != old.State:
			l.cfg.Logger.Info("node state changed", "node", n.Name, "state", n.State.String())
		}
	}
}

// prepareRemoval notifies the node that [Decide] removes.
func (l *Loop) prepareRemoval(ctx context.Context, cat *metadata.Catalog) {
	if n := nextRemoval(cat); n != nil && l.cfg.Status(n.ID).Alive {
		ctx, cancel := context.WithTimeout(ctx, callTimeout)
		defer cancel()
		l.cfg.PrepareRemoval(ctx, n.ID)
	}
}
