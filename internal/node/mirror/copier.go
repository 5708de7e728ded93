package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/base/pace"
	"github.com/whippetmq/whippet/internal/base/task"
	"github.com/whippetmq/whippet/internal/node/mirror/source"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

// ledPartition is a partition of which this node is the ready primary.
type ledPartition struct {
	topic *metadata.Topic
	part  *store.Partition
	term  uint64
}

// copier copies the partitions of one mirror that this node leads. It finds their leaders at the source, and runs a fetcher for each.
type copier struct {
	*link

	budget  *budget
	rate    *pace.Pacer    // a fetch is charged afterwards, since one batch can exceed any limit
	wake    chan struct{}  // capacity 1
	workers sync.WaitGroup // fetchers, forwarders and appends

	mu       sync.Mutex // also guards the copies, sessions and fetchers
	settings *metadata.Mirror
	round    uint64 // counts the responses of all fetchers
	copies   map[group.ID]*partitionCopy
	fetchers map[int32]*fetcher      // by the source's broker id
	totals   map[uint64]*topicTotals // by the topic's Created
}

func newCopier(l *link, m *metadata.Mirror, b *budget) *copier {
	return &copier{
		link: l, settings: m, budget: b, wake: make(chan struct{}, 1), fetchers: map[int32]*fetcher{}, totals: map[uint64]*topicTotals{},
		rate: pace.New(0, time.Second/fetchesPerSecond),
	}
}

// assign replaces the settings and the partitions.
func (c *copier) assign(m *metadata.Mirror, led []ledPartition) {
	c.mu.Lock()
	defer c.mu.Unlock()
	next := make(map[group.ID]*partitionCopy, len(led))
	for _, l := range led {
		pc := c.copies[l.part.Group()]
		if pc == nil || pc.part != l.part || pc.term != l.term {
			pc = c.newCopy(l)
		}
		pc.setTopic(l.topic, m.Paused)
		if !m.Forward {
			pc.writers.problem = ""
		}
		next[l.part.Group()] = pc
	}
	for id, pc := range c.copies {
		if next[id] != pc {
			pc.session.end(nil)
		}
	}
	c.settings, c.copies = m, next
	task.Signal(c.wake)
}

func (c *copier) newCopy(l ledPartition) *partitionCopy {
	if c.totals[l.topic.Created] == nil {
		c.totals[l.topic.Created] = new(topicTotals)
	}
	pc := &partitionCopy{
		name: source.Partition{Topic: l.topic.Kafka.Name, ID: int32(l.part.ID)}, part: l.part, term: l.term, topic: l.topic,
		totals: c.totals[l.topic.Created], sourceEnd: -1,
	}
	if l.part.MirrorPosition().End > 0 { // only the previous primary knew who has written the last records
		pc.writers.quietSince = time.Now()
	}
	return pc
}

// forget drops the counters of a deleted topic.
func (c *copier) forget(t *metadata.Topic) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.totals, t.Created)
}

// run acts on each assign, until ctx ends.
func (c *copier) run(ctx context.Context) {
	defer c.workers.Wait()
	for await(ctx, c.wake) {
		idle, stops := c.due()
		for t, reason := range stops {
			if c.stopTopic(ctx, t, reason) != nil {
				break // the partitions stay without a session, and the next pass tries again
			}
		}
		if len(idle) > 0 {
			found, err := c.source.Topics(ctx, slices.Collect(maps.Keys(idle)))
			c.beginSessions(ctx, idle, found, err)
		}
	}
}

// due returns the partitions that need a session by topic name, and the topics to stop with the reason.
func (c *copier) due() (idle map[string][]*partitionCopy, stops map[*metadata.Topic]string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	idle, stops = map[string][]*partitionCopy{}, map[*metadata.Topic]string{}
	now := time.Now()
	for _, pc := range c.copies {
		if pc.mustStop() {
			stops[pc.topic] = fmt.Sprintf("partition %d: %v", pc.name.ID, pc.problem)
		} else if !c.settings.Paused && pc.needsSession(now) {
			idle[pc.name.Topic] = append(idle[pc.name.Topic], pc)
		}
	}
	return idle, stops
}

// beginSessions hands partitions to the fetchers of their leaders, given the result of a metadata request.
func (c *copier) beginSessions(
	ctx context.Context, idle map[string][]*partitionCopy, found map[string]*kmsg.MetadataResponseTopic, failure error,
) {
	if errors.Is(failure, source.ErrOtherCluster) {
		failure = stopReason(failure.Error())
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for name, copies := range idle {
		leaders := map[int32]*kmsg.MetadataResponseTopicPartition{}
		for i := 0; found[name] != nil && i < len(found[name].Partitions); i++ {
			leaders[found[name].Partitions[i].Partition] = &found[name].Partitions[i]
		}
		for _, pc := range copies {
			if c.copies[pc.part.Group()] != pc || c.settings.Paused || !copying(pc.topic) {
				continue // it was reassigned during the request
			}
			at, leader := pc.part.MirrorPosition(), leaders[pc.name.ID]
			if err := cmp.Or(failure, checkTopic(pc.topic.Mirror, found[name]), checkLeader(pc.topic.Mirror, at, leader)); err != nil {
				pc.fail(err)
				continue
			}
			f := c.fetcherOf(ctx, leader.Leader)
			pc.session = &session{
				copy: pc, fetcher: f, topicID: found[name].TopicID, epoch: leader.LeaderEpoch, began: at, start: at.Start, next: at.End,
			}
			f.sessions = append(f.sessions, pc.session)
			task.Signal(f.wake)
		}
	}
}

// fetcherOf requires c.mu.
func (c *copier) fetcherOf(ctx context.Context, broker int32) *fetcher {
	f := c.fetchers[broker]
	if f == nil {
		f = newFetcher(c, broker)
		c.fetchers[broker] = f
		c.workers.Go(func() { f.run(ctx) })
	}
	return f
}

func (c *copier) report() nodeReport {
	report, led := c.collectProgress()
	for i, l := range led { // without the lock, since a partition can have many segments
		if l.topic.ReadOnly() {
			report.Partitions[i].Spared = new(c.Upkeep.Partition(l.part).SparedRecords(l.topic))
		}
	}
	return report
}

// collectProgress also returns the partition of each entry.
func (c *copier) collectProgress() (_ nodeReport, led []ledPartition) {
	c.mu.Lock()
	defer c.mu.Unlock()
	report, now := nodeReport{Skipped: map[uint64]uint64{}}, c.Clock.Now()
	for _, pc := range c.copies {
		report.Partitions, led = append(report.Partitions, pc.progress(now)), append(led, ledPartition{pc.topic, pc.part, pc.term})
	}
	for topic, totals := range c.totals {
		if totals.skipped > 0 {
			report.Skipped[topic] = totals.skipped
		}
	}
	return report, led
}

// await waits for a signal, and reports whether ctx is still alive.
func await(ctx context.Context, wake <-chan struct{}) bool {
	select {
	case <-wake:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// awaitFor is await with a timeout.
func awaitFor(ctx context.Context, wake <-chan struct{}, limit time.Duration) bool {
	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	await(limited, wake)
	return ctx.Err() == nil
}
