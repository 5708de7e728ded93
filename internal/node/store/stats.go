package store

import (
	"context"
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/base/metrics"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/internal/storage/journal"
	"github.com/whippetmq/whippet/wire"
)

// Stats returns the statistics of the local replica, which may lag.
func (p *Partition) Stats() partition.Stats { return p.machine.Stats() }

// AwaitStats waits until the statistics include everything that was committed before the replica started. It returns false if the replica
// is still starting when ctx ends. A partition without a primary keeps the statistics that it has.
func (p *Partition) AwaitStats(ctx context.Context) bool {
	if p.statsComplete.Load() {
		return true
	}
	select {
	case <-p.started: // not prioritized: a listing of all topics must not delay the partitions that are in use
	case <-ctx.Done():
		if !p.startEnded() {
			return false
		}
	}
	if p.Running() && !p.Fenced() && p.Serves() && (p.AwaitLeadership(ctx).Ready || p.Sync(ctx)) {
		p.statsComplete.Store(true)
	}
	return true
}

// storedWait limits AwaitStored. It covers a round trip to the primaries, and passes in full if an entry cannot be committed.
const storedWait = 100 * time.Millisecond

// AwaitStored waits briefly until the followers among parts have applied the entries that they have now. One without readers learns of
// commits late, so its statistics and queries would omit the newest acknowledged messages.
func AwaitStored(ctx context.Context, parts []*Partition) {
	stored := map[*Partition]uint64{}
	for _, p := range parts {
		if !p.Running() || !p.Follows() {
			continue
		}
		if st := p.raft.Status(); st.Leader != 0 && st.Applied < st.LastIndex {
			stored[p] = st.LastIndex
			p.raft.RequestCommit()
		}
	}
	if len(stored) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, storedWait)
	defer cancel()
	for _, p := range parts {
		if index, lags := stored[p]; lags && !p.AwaitApplied(ctx, index) && ctx.Err() != nil {
			return
		}
	}
}

// HasOldestSegments reports whether the replica has its log from the start. A primary that does not serves nothing.
func (p *Partition) HasOldestSegments() bool { return p.raft.Log().CheckStart() == nil }

// CaughtUp reports whether a follower has applied the commit index that its primary reported. Without a report it repeats its
// previous result. It must not be called concurrently.
func (p *Partition) CaughtUp(ctx context.Context, commit uint64, reported bool) bool {
	if reported {
		p.caughtUp = p.AwaitApplied(ctx, commit)
	}
	return p.caughtUp
}

// Reports describes the selected partitions that this node leads. Learners do not count as followers.
func (s *Store) Reports(ctx context.Context, selected func(Key) bool) (reports []cluster.GroupReport) {
	led := slices.DeleteFunc(s.Running(), func(part *Partition) bool { return part.Follows() || !selected(part.Key) })
	groups, terms := make([]*replica.Group, len(led)), make([]uint64, len(led))
	for i, part := range led {
		groups[i], terms[i] = part.raft, part.Leadership().Term
	}
	byGroup := s.cfg.Host.Progress(ctx, groups)
	for i, part := range led {
		progress, leads := byGroup[part.id]
		if !leads {
			continue // it has just lost the leadership
		}
		r := cluster.GroupReport{Group: part.id, Term: terms[i], Commit: part.CommitIndex()}
		for _, p := range progress {
			if p.Node != s.cfg.Peers.Self() && !p.Learner {
				r.Followers = append(r.Followers, wire.FollowerState{Node: uint32(p.Node - 1), Match: p.Match})
			}
		}
		reports = append(reports, r)
	}
	return reports
}

// Metrics describe all replicas of the node since its start.
type Metrics struct {
	Elected          uint64            // elections won
	Offers           int               // groups currently offered for snapshot transfer
	Flushes          metrics.Durations // of writes that must be durable before they are acknowledged
	Cached, FromDisk uint64            // reads of messages
	Reserve          int64             // free disk space below which writes are rejected; negative = unknown
	DiskFull         bool
	Journal          journal.Stats
	Leads            int   // partitions led
	MovedBytes       int64 // downloaded for moves
	Waiting          int   // sends that wait for their turn
}

// Metrics returns the current values.
func (s *Store) Metrics() Metrics {
	f := s.cfg.Host.Metrics()
	leads := len(slices.DeleteFunc(s.Running(), func(part *Partition) bool { return !part.Leadership().Elected }))
	return Metrics{
		Elected: f.Elected, Offers: f.Offers, Flushes: f.Flushes, Cached: f.Cached, FromDisk: f.FromDisk, Reserve: f.Reserve,
		DiskFull: f.DiskFull, Journal: f.Journal, Leads: leads, MovedBytes: s.cfg.Host.MovedBytes(), Waiting: f.Waiting,
	}
}

// Elections is Metrics.Elected alone, which takes no lock.
func (s *Store) Elections() uint64 { return s.cfg.Host.Elected() }
