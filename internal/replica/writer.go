package replica

import (
	"errors"
	"slices"
	"sync"

	"github.com/whippetmq/whippet/internal/storage/nodedir"
	"github.com/whippetmq/whippet/internal/storage/segment"
)

// flushParallel is how many files one flush round flushes at a time.
const flushParallel = 16

// errSkipped is the outcome of a write that was not tried because an earlier one of its group failed.
var errSkipped = errors.New("replica: an earlier write failed")

// backlog is a queue of work for one goroutine, which takes all of it at a time. It is bounded by what its users have in
// flight: every job holds entries that count against their group's bound.
type backlog[T any] struct {
	mu    sync.Mutex
	items []T
	wake  chan struct{}
}

func newBacklog[T any]() *backlog[T] { return &backlog[T]{wake: make(chan struct{}, 1)} }

func (b *backlog[T]) put(items ...T) {
	if len(items) == 0 {
		return
	}
	b.mu.Lock()
	b.items = append(b.items, items...)
	b.mu.Unlock()
	// One signal stands for all that is put until the next take.
	select {
	case b.wake <- struct{}{}:
	default:
	}
}

// take exchanges the queue for an empty slice of the caller, so that neither side allocates.
func (b *backlog[T]) take(empty []T) []T {
	b.mu.Lock()
	defer b.mu.Unlock()
	items := b.items
	b.items = empty
	return items
}

// work runs round whenever there is something, until stop is closed and nothing is left.
func (b *backlog[T]) work(stop <-chan struct{}, round func([]T)) {
	var spare []T
	for {
		items := b.take(spare[:0])
		if len(items) > 0 {
			round(items)
			// The slice is used again, and must not keep a deleted group in memory.
			clear(items)
			spare = items
			continue
		}
		spare = items
		select {
		case <-b.wake:
		case <-stop:
			select {
			case <-b.wake: // put before stop
			default:
				return
			}
		}
	}
}

// writer writes and flushes what has to be durable before it is acknowledged: one per shard. All jobs that wait are one
// round, in which every file is flushed once. It neither waits for more jobs nor overlaps rounds: either gains 2 % at most, because CPU
// is the limit once several batches share a flush.
type writer struct {
	shard *shard
	jobs  *backlog[*job]

	writes []*segment.Write
	round  []*job
}

func newWriter(s *shard) *writer { return &writer{shard: s, jobs: newBacklog[*job]()} }

// run is one round. Every job goes back to the shard, also one that was skipped, and in the order in which it came: the shard counts them
// (started), and takes the next one of a group for its first.
func (w *writer) run(jobs []*job) {
	w.writes, w.round = w.writes[:0], w.round[:0]
	for _, j := range jobs {
		j.err = nil
		// After a failed write, this one would leave a hole in the log. If the disk was full, both are retried in order.
		if j.g.writerFailed.Load() {
			j.err = errSkipped
			continue
		}
		if j.reconfigures {
			wait := w.shard.host.cfg.DiskWaits.Begin(uint32(w.shard.number))
			j.err = j.g.files.markReconfigured()
			wait.End()
			if j.err != nil {
				j.g.writerFailed.Store(true)
				continue
			}
		}
		w.writes = append(w.writes, j.write)
		w.round = append(w.round, j)
	}
	if len(w.writes) > 0 {
		h := w.shard.host
		began := h.cfg.Clock.Mono()
		_ = segment.Flush(w.writes, h.parallel(flushParallel)) // each write has its own outcome
		h.flushes.Observe(uint32(w.shard.number), h.cfg.Clock.Mono()-began)
		w.withBallast()
		for _, j := range w.round {
			if j.err = j.write.Err(); j.err != nil {
				// Here, not on the shard: the group's next jobs may be in the backlog before the shard hears of this one. The shard takes
				// it back when it has all of them again.
				j.g.writerFailed.Store(true)
			}
		}
		clear(w.writes)
		clear(w.round)
	}
	w.shard.inbox.postJobs(jobs)
}

// withBallast releases the ballast, and retries the writes that failed on a full disk once.
func (w *writer) withBallast() {
	// It takes the others out of w.writes, so run reads the outcomes from the jobs.
	short := slices.DeleteFunc(w.writes, func(x *segment.Write) bool { return !isDiskFull(x.Err()) })
	if len(short) > 0 && w.shard.host.dir.Space.ReleaseBallast() {
		_ = segment.Flush(short, w.shard.host.parallel(flushParallel))
	}
}

// votesWriter makes terms and votes durable for all shards: what waits is one flush.
type votesWriter struct {
	votes *nodedir.Votes
	turns *backlog[votesTurn]

	changes []nodedir.VoteChange
}

// votesTurn is what one turn of a shard wants durable.
type votesTurn struct {
	shard *shard
	jobs  []*job
}

func newVotesWriter(votes *nodedir.Votes) *votesWriter {
	return &votesWriter{votes: votes, turns: newBacklog[votesTurn]()}
}

func (w *votesWriter) run(turns []votesTurn) {
	defer turns[0].shard.host.cfg.DiskWaits.Begin(0).End()
	w.changes = w.changes[:0]
	for _, t := range turns {
		for _, j := range t.jobs {
			w.changes = append(w.changes, nodedir.VoteChange{Group: j.g.cfg.ID, Vote: j.vote})
		}
	}
	// One outcome for all. Raft's answers wait in the jobs, so no vote leaves the node before this has returned.
	err := w.votes.Save(w.changes)
	for _, t := range turns {
		for _, j := range t.jobs {
			j.err = err
		}
		t.shard.inbox.postJobs(t.jobs)
	}
}
