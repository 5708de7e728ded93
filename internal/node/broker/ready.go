package broker

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/base/task"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// Condition is what a replica of this node is like.
type Condition string

// Conditions lists the conditions of a partition's replica. All except Healthy are reasons to delay the restart of another node.
func Conditions() []Condition {
	return []Condition{Healthy, Starting, Failed, Fenced, Suspect, Leaderless, Lagging}
}

const (
	Healthy    Condition = "ok"
	Starting   Condition = "starting"
	Failed     Condition = "failed"     // it could not be started, which is tried again
	Fenced     Condition = "fenced"     // it stopped itself, and says why in the log; after a storage error it resumes
	Suspect    Condition = "suspect"    // it may have lost data, and cannot vote until it has resynchronized
	Leaderless Condition = "leaderless" // no quorum, or an election is under way
	Lagging    Condition = "lagging"    // it lacks what was committed a moment ago, or is not in sync
	Stalled    Condition = "stalled"    // of the metadata only: the disk hangs, or is far slower than the others
)

// Readiness says whether another node may be restarted, and what speaks against it.
type Readiness struct {
	Ready bool
	// CaughtUp is Ready without the partitions that have no primary on any node: there is nothing to catch up with. It asks only for the
	// committed entries of the voters, so that neither a full disk nor a move keeps a restarted node from its clients.
	CaughtUp bool
	Metadata Condition
	// DiskFull means that the node stores no records. It may still be in sync, if its leaders are full too.
	DiskFull bool
	// Coordinators is the condition of the first coordinator that is not Healthy; empty if there is none.
	Coordinators Condition
	// ObjectStore is Starting or Failed if only other nodes may have had access to it since this one started; otherwise it is empty.
	ObjectStore Condition
	Partitions  int                  // that the node has a replica of
	Unhealthy   int                  // of these
	First       []UnhealthyPartition // maxUnhealthy at most
	// Conditions counts the replicas of partitions by theirs.
	Conditions map[Condition]int
}

// String is wire.NodeReady, or what keeps the node from that: "2 suspect, 1 lagging".
func (r Readiness) String() string {
	var why []string
	if r.DiskFull {
		why = append(why, "disk full")
	}
	if r.Metadata != Healthy {
		why = append(why, "metadata "+string(r.Metadata))
	}
	if r.Coordinators != "" {
		why = append(why, "coordinator "+string(r.Coordinators))
	}
	if r.ObjectStore != "" {
		why = append(why, "object store "+string(r.ObjectStore))
	}
	for _, c := range Conditions() {
		if n := r.Conditions[c]; n > 0 && c != Healthy {
			why = append(why, fmt.Sprintf("%d %s", n, c))
		}
	}
	if len(why) == 0 {
		return wire.NodeReady
	}
	return strings.Join(why, ", ")
}

// UnhealthyPartition identifies a partition whose replica is unhealthy. It has IDs instead of names, because readiness probes are
// unauthenticated.
type UnhealthyPartition struct {
	Stream, Topic, Partition uint32
	Condition                Condition
}

const (
	// maxUnhealthy bounds the partitions that are named.
	maxUnhealthy = 100
	// readyPause is how long a result is cached. Probes are unauthenticated, and each computation queries every node.
	readyPause = time.Second
)

type readiness struct {
	turn chan struct{} // capacity 1: held by who looks, which takes as long as the other nodes do
	at   time.Time
	last Readiness
}

// Alive reports whether the node can make progress, or may resume by itself. If not, a restart may help; see [store.Store.Failure].
func (b *Broker) Alive() bool { return b.cfg.Store.Failure() == nil }

// DiskStalled reports whether a flush has hung for too long. The node can then commit nothing, not even a login.
func (b *Broker) DiskStalled() bool { return b.cfg.DiskStalled != nil && b.cfg.DiskStalled() }

// Readiness looks at the metadata and all voters on this node.
func (b *Broker) Readiness() Readiness {
	b.ready.turn <- struct{}{}
	defer func() { <-b.ready.turn }()
	if b.ready.at.IsZero() || time.Since(b.ready.at) >= readyPause {
		b.ready.last = b.ComputeReadiness()
		b.ready.at = time.Now()
	}
	return b.ready.last
}

// ComputeReadiness is Readiness without its cache. It sends a request to every node.
func (b *Broker) ComputeReadiness() Readiness {
	r := Readiness{Metadata: b.MetadataCondition(), Conditions: map[Condition]int{}}
	r.Ready, r.CaughtUp = r.Metadata == Healthy, r.Metadata == Healthy
	if r.Ready && !b.inSync(b.meta) {
		r.Ready, r.Metadata = false, Lagging
	}
	reports := b.cfg.Router.CollectFollowedReports(b.ctx)
	ctx, cancel := context.WithTimeout(b.ctx, followWait) // for all partitions together
	defer cancel()
	for t, mp := range b.cfg.Metadata.Catalog().Partitions() {
		part, c := b.cfg.Store.Local(store.KeyOf(t, mp)), Starting
		if part == nil && b.votes(mp) {
			if held := b.cfg.Store.Lookup(mp.Group()); held != nil && held.Emptied() {
				part = held // it has started, and may have no copy to catch up with
			}
		}
		behind := b.restores(t, mp)
		if behind {
			c = Lagging
		} else if part != nil && (part.Running() || b.votes(mp)) {
			if c = b.condition(ctx, part, reports); c == Healthy && !b.inSync(&part.Replica) {
				c, behind = Lagging, true
			}
		} else if _, _, exists := store.KeyOf(t, mp).Find(b.cfg.Metadata.Catalog()); !exists || !b.votes(mp) || mp.Moving() {
			continue
		}
		r.Partitions++
		r.Conditions[c]++
		if c == Healthy {
			continue
		}
		// Without other nodes, no node could serve the healthy partitions instead.
		if behind {
			r.Ready = false
		} else if c == Starting || !part.Sole() {
			r.Ready = false
			r.CaughtUp = r.CaughtUp && c != Starting && !hasPrimary(part, reports)
		}
		if r.Unhealthy++; r.Unhealthy <= maxUnhealthy {
			r.First = append(r.First, UnhealthyPartition{t.Stream, t.ID, mp.ID, c})
		}
	}
	b.addCoordinators(&r)
	b.addObjectStore(&r)
	r.DiskFull = b.cfg.Peers.Node(b.cfg.Peers.Self()).Full()
	r.Ready = r.Ready && !r.DiskFull
	return r
}

// votes reports whether this node is a voter of a group as of its last finished move.
func (b *Broker) votes(mp metadata.Partition) bool { return slices.Contains(mp.Members, b.cfg.Replica) }

// inSync reports whether a running replica of this node is in sync.
func (b *Broker) inSync(g *store.Replica) bool {
	return b.cfg.Router.InSync(g.Group(), g.Leadership().Leader, b.cfg.Peers.Self())
}

// restores reports whether this node is copying a group that is under-replicated without it. Other learners do not affect readiness.
// t is nil for a coordinator.
func (b *Broker) restores(t *metadata.Topic, mp metadata.Partition) bool {
	if !mp.Moving() || b.votes(mp) || !slices.Contains(mp.Target(), b.cfg.Replica) {
		return false
	}
	leader := b.cfg.Router.Leader(mp.Group()).Leader
	return leader != 0 && b.CountInSync(mp, leader) < b.cfg.Metadata.Catalog().ReplicationFactor(t)
}

// addCoordinators applies the rules for partitions to the coordinators.
func (b *Broker) addCoordinators(r *Readiness) {
	ctx, cancel := context.WithTimeout(b.ctx, followWait) // for all together
	defer cancel()
	coordinators := b.cfg.Metadata.Catalog().Coordinators()
	lags := task.Map(coordinators, func(mp metadata.Partition) bool { // concurrently, since each takes a round trip
		g := b.cfg.Store.LocalCoordinator(mp)
		return g == nil || replicaCondition(&g.Replica) != Healthy || g.Follows() && !g.Sync(ctx)
	})
	for i, mp := range coordinators {
		g, c := b.cfg.Store.LocalCoordinator(mp), Starting
		if g == nil && b.votes(mp) {
			if held := b.cfg.Store.Coordinator(mp); held != nil && held.Emptied() {
				g = held
			}
		}
		if b.restores(nil, mp) || g != nil && replicaCondition(&g.Replica) == Healthy && !b.inSync(&g.Replica) {
			r.Ready, r.Coordinators = false, cmp.Or(r.Coordinators, Lagging)
		}
		if g != nil && (g.Running() || b.votes(mp)) {
			c = replicaCondition(&g.Replica)
		} else if !b.votes(mp) || mp.Moving() {
			continue
		}
		if c == Healthy && g.Follows() && lags[i] {
			c = Lagging
		}
		if c == Healthy {
			continue
		}
		r.Coordinators = cmp.Or(r.Coordinators, c)
		if c == Starting || !g.Sole() {
			r.Ready, r.CaughtUp = false, r.CaughtUp && c != Starting && !b.cfg.Router.HasLeader(mp.Group())
		}
	}
}

// hasPrimary reports whether any node is known to lead a partition.
func hasPrimary(part *store.Partition, reports map[group.ID]route.Report) bool {
	_, reported := reports[part.Group()]
	return reported || part.Running() && !part.Fenced() && part.Leadership().Leader != 0
}

// MetadataCondition is Healthy when the node can serve clients: it logs them in, and routes or forwards their requests.
func (b *Broker) MetadataCondition() Condition {
	g := b.meta
	switch cat := b.cfg.Metadata.Catalog(); {
	case g.Fenced(), g.Frozen():
		return Fenced
	case b.DiskStalled(), b.cfg.Peers.Node(b.cfg.Peers.Self()).Stalled(): // the latter never holds for all nodes
		return Stalled
	case g.Leadership().Leader == 0:
		return Leaderless
	case !cat.InService():
		return Starting
	case !b.recorded(cat), b.Standing().LeftBehind():
		return Lagging
	case b.Standing().CutOff(): // behind an outbound firewall it still hears its leader
		return Leaderless
	case b.Standing().Outdated:
		return Lagging
	case g.Suspect():
		return Suspect
	}
	return Healthy
}

// recorded reports whether the catalog knows of this start of the node: everything that was committed before has been applied then.
func (b *Broker) recorded(cat *metadata.Catalog) bool {
	return slices.Contains(cat.Nodes(), b.cfg.Start())
}

// replicaCondition is the condition of a replica as far as it can tell by itself.
func replicaCondition(g *store.Replica) Condition {
	switch {
	case g.Fenced():
		return Fenced
	case g.Failed():
		return Failed
	case !g.Running():
		return Starting
	case g.Suspect():
		return Suspect
	case g.Leadership().Leader == 0:
		return Leaderless
	}
	return Healthy
}

// condition of a partition's replica, with what the primaries told.
func (b *Broker) condition(ctx context.Context, part *store.Partition, reports map[group.ID]route.Report) Condition {
	if c := replicaCondition(&part.Replica); c != Healthy {
		return c
	}
	switch leader, report := part.Leadership().Leader, reports[part.Group()]; {
	case leader == b.cfg.Peers.Self():
		if !part.HasOldestSegments() {
			return Suspect
		}
	case !part.CaughtUp(ctx, report.Commit, report.Node != 0):
		return Lagging
	}
	return Healthy
}

// addObjectStore stops a rolling restart at the first node that comes back without access to the store.
func (b *Broker) addObjectStore(r *Readiness) {
	if !b.cfg.ObjectStore.StartedWithoutAccess() {
		return
	}
	if r.Ready, r.CaughtUp, r.ObjectStore = false, false, Starting; b.cfg.ObjectStore.AccessProblem() != "" {
		r.ObjectStore = Failed
	}
}
