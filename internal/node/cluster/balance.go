package cluster

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

// BalancerConfig configures a Balancer. Zero times take the defaults in
// parentheses; everything else must be set.
type BalancerConfig struct {
	Nodes    func() []uint64
	Leader   func(replica.GroupID) Hint // wherever the group's replicas are
	Metadata *metadata.Machine
	Leads    func() bool            // this node leads the metadata
	Up       func(node uint64) bool // a node, which may be this one, can be reached and has no fault
	Transfer func(ctx context.Context, group replica.GroupID, to uint64) error
	Logger   *slog.Logger

	Every       time.Duration // between two looks (1 s)
	QuietPeriod time.Duration // without a failover before anything moves (60 s)
	Live        time.Duration // that a node must have been reachable before it gets primaries (30 s)
	Pace        time.Duration // between two moves (20 ms: 50/s)
	Limit       time.Duration // of one move (5 s)
}

// Balancer returns primaries to their preferred nodes after failovers, one group
// at a time, and takes them off draining nodes. Every node has one; only that of the metadata leader
// moves anything, the others watch, so that a new leader knows for how long
// things have been quiet.
type Balancer struct {
	cfg BalancerConfig

	quiet time.Time            // since when no primary was lost
	up    map[uint64]time.Time // since when a node has been reachable
	led   map[replica.GroupID]uint64
	later map[replica.GroupID]time.Time // when a group that was refused may be tried again
	leads bool
	skip  int // looks until the next one that visits the groups
}

// groupsPerLook is how many groups a look visits on average, unless a node is draining. It bounds the cost for an idle node.
const groupsPerLook = 2000

// NewBalancer makes a balancer; Run runs it.
func NewBalancer(cfg BalancerConfig) *Balancer {
	def := func(d *time.Duration, v time.Duration) {
		if *d == 0 {
			*d = v
		}
	}
	def(&cfg.Every, time.Second)
	def(&cfg.QuietPeriod, time.Minute)
	def(&cfg.Live, 30*time.Second)
	def(&cfg.Pace, 20*time.Millisecond)
	def(&cfg.Limit, 5*time.Second)
	return &Balancer{cfg: cfg, quiet: time.Now(), up: map[uint64]time.Time{}, led: map[replica.GroupID]uint64{},
		later: map[replica.GroupID]time.Time{}}
}

// Run looks and moves until ctx ends.
func (b *Balancer) Run(ctx context.Context) {
	tick := time.NewTicker(b.cfg.Every)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-tick.C:
			if moves := b.look(now); len(moves) > 0 {
				b.move(ctx, moves)
			}
		}
	}
}

// move is a group that is to go to its preferred node.
type move struct {
	group    replica.GroupID
	from, to uint64
}

// look records the state of nodes and primaries, and returns the transfers that are due.
func (b *Balancer) look(now time.Time) []move {
	nodes := b.cfg.Nodes()
	maps.DeleteFunc(b.up, func(n uint64, _ time.Time) bool { return !slices.Contains(nodes, n) })
	for _, n := range nodes {
		switch since := b.up[n]; {
		case b.cfg.Up(n):
			if since.IsZero() {
				b.up[n] = now
			}
		case !since.IsZero():
			b.up[n] = time.Time{}
			b.quiet = now
		}
	}
	primaries := map[uint64]int{}
	var misplaced []move
	var evicted []metadata.Partition
	cat := b.cfg.Metadata.Catalog()
	draining := drainingNodes(cat.NodeTable())
	if b.skip > 0 && b.leads == b.cfg.Leads() && len(draining) == 0 {
		b.skip--
		return nil
	}
	seen := make(map[replica.GroupID]uint64, len(b.led))
	for p := range cat.Replicated() {
		leader := b.cfg.Leader(p.Group()).Leader
		before := b.led[p.Group()]
		if leader == 0 {
			leader = before
		} else if before != 0 && before != leader {
			b.quiet = now // it was moved, or its node failed
		}
		if leader == 0 {
			continue
		}
		seen[p.Group()] = leader
		primaries[leader]++
		if want := NodeID(p.Preferred); draining[leader] {
			evicted = append(evicted, p)
		} else if leader != want && !draining[want] && !p.Moving() {
			misplaced = append(misplaced, move{p.Group(), leader, want})
		}
	}
	b.led, b.skip = seen, len(seen)/groupsPerLook
	maps.DeleteFunc(b.later, func(g replica.GroupID, _ time.Time) bool { return seen[g] == 0 })
	leads := b.cfg.Leads()
	if leads && !b.leads {
		// The last leader may have been in the middle of it, or have failed.
		b.quiet = now
	}
	b.leads = leads
	if leads {
		if due := b.evict(now, evicted, primaries, draining); len(due) > 0 {
			return due
		}
	}
	if !leads || now.Sub(b.quiet) < b.cfg.QuietPeriod || len(misplaced) == 0 || !b.uneven(primaries, len(seen), draining) {
		return nil
	}
	due := misplaced[:0]
	for _, m := range misplaced {
		if since := b.up[m.to]; !since.IsZero() && now.Sub(since) >= b.cfg.Live && !now.Before(b.later[m.group]) {
			due = append(due, m)
		}
	}
	return due
}

func drainingNodes(table *metadata.NodeTable) map[uint64]bool {
	draining := map[uint64]bool{}
	for _, n := range table.Nodes {
		if n.State == metadata.NodeDraining {
			draining[NodeID(n.ID)] = true
		}
	}
	return draining
}

// evict returns moves that take groups off draining nodes, each to the reachable voter with the fewest primaries. A group whose only voter
// is draining stays until its replica moves.
func (b *Balancer) evict(now time.Time, groups []metadata.Partition, primaries map[uint64]int, draining map[uint64]bool) (due []move) {
	for _, p := range groups {
		var to uint64
		for _, node := range NodeIDs(p.Members) {
			if !draining[node] && !b.up[node].IsZero() && (to == 0 || primaries[node] < primaries[to]) {
				to = node
			}
		}
		if to != 0 && !now.Before(b.later[p.Group()]) {
			primaries[to]++
			due = append(due, move{p.Group(), b.led[p.Group()], to})
		}
	}
	return due
}

// uneven reports whether the nodes' shares differ by more than one group and
// more than a tenth of an even share.
func (b *Balancer) uneven(primaries map[uint64]int, groups int, draining map[uint64]bool) bool {
	least, most := groups, 0
	nodes := 0
	for n, since := range b.up {
		if since.IsZero() || draining[n] {
			continue
		}
		nodes++
		least, most = min(least, primaries[n]), max(most, primaries[n])
	}
	return nodes > 1 && most-least > 1 && (most-least)*10*nodes > groups
}

// refusals is how many groups a node is asked to take in vain in one go.
const refusals = 3

// move hands the groups over, one after the other, as long as this node leads
// the metadata. A replica that is suspect or lacks much of the log does not get
// its group; only its group's leader knows that, and says so. Such a group is
// tried again later, and those of other nodes do not wait for it.
func (b *Balancer) move(ctx context.Context, moves []move) {
	moved := 0
	refused := map[uint64]int{}
	pace := time.NewTicker(b.cfg.Pace)
	defer pace.Stop()
	for _, m := range moves {
		if ctx.Err() != nil || !b.cfg.Leads() {
			break
		}
		if refused[m.to] >= refusals || !b.cfg.Up(m.to) {
			continue
		}
		limited, cancel := context.WithTimeout(ctx, b.cfg.Limit)
		err := b.cfg.Transfer(limited, m.group, m.to)
		cancel()
		if err != nil {
			b.cfg.Logger.Info("cannot restore preferred primary", "group", m.group, "from", m.from, "to", m.to, "error", err)
			refused[m.to]++
			b.later[m.group] = time.Now().Add(b.cfg.Live)
			continue
		}
		// A move of our own does not count as unrest.
		b.led[m.group] = m.to
		moved++
		select {
		case <-pace.C:
		case <-ctx.Done():
		}
	}
	if moved > 0 {
		b.cfg.Logger.Info("preferred primaries restored", "moved", moved, "of", len(moves))
	}
}
