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

func (b *backlog[T]) empty() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.items) == 0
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

// writer makes writes durable before they are acknowledged. All jobs that wait are one round, in which every file is flushed once, and
// the shards write the next round meanwhile.
//
// The partitions of all shards share one, so a write waits for at most the round in progress and its own. With one for each shard, it
// would also wait for the other writers' turns at the journal. The metadata has its own.
type writer struct {
	host   *Host
	number uint32
	jobs   *backlog[*job]

	writes []*segment.Write
	round  []*job
	shards []*shard // that wait for the round
}

func newWriter(h *Host, number uint32) *writer {
	return &writer{host: h, number: number, jobs: newBacklog[*job]()}
}

// run is one round. Every job goes back to its shard, also one that was skipped, and in the order in which it came: the shard counts them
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
			wait := w.host.cfg.DiskWaits.Begin(w.number)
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
		h := w.host
		began := h.cfg.Clock.Mono()
		_ = segment.Flush(w.writes, h.parallel(flushParallel)) // each write has its own outcome
		h.flushes.Observe(w.number, h.cfg.Clock.Mono()-began)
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
	w.giveBack(jobs)
}

// giveBack returns jobs to their shards. If no further round is due, the writer runs one of them itself, which saves a wake-up.
func (w *writer) giveBack(jobs []*job) {
	for _, j := range jobs {
		s := j.g.shard
		if len(s.flushed) == 0 {
			w.shards = append(w.shards, s)
		}
		s.flushed = append(s.flushed, j)
	}
	for i, s := range w.shards {
		idle := s.inbox.addJobs(s.flushed)
		clear(s.flushed)
		s.flushed = s.flushed[:0]
		switch {
		case idle && i == len(w.shards)-1 && w.jobs.empty():
			s.runInline()
		case idle:
			s.inbox.signal()
		}
	}
	w.shards = w.shards[:0]
}

// withBallast releases the ballast, and retries the writes that failed on a full disk once.
func (w *writer) withBallast() {
	// It takes the others out of w.writes, so run reads the outcomes from the jobs.
	short := slices.DeleteFunc(w.writes, func(x *segment.Write) bool { return !isDiskFull(x.Err()) })
	if len(short) > 0 && w.host.dir.Space.ReleaseBallast() {
		_ = segment.Flush(short, w.host.parallel(flushParallel))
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
		if t.shard.inbox.addJobs(t.jobs) {
			t.shard.inbox.signal()
		}
	}
}
