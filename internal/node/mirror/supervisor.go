package mirror

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/node/mirror/source"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

const (
	// dutyTimeout ends a pass that has much to do. The next one continues it.
	dutyTimeout = time.Minute
	// dutyRetry is the pause after a failed pass.
	dutyRetry = 2 * time.Second
	// syncedPrecision is how far the catalog's Synced may be behind, in µs.
	syncedPrecision = 60_000_000
)

// supervisor does a mirror's cluster-wide work, during one term of the metadata leader.
type supervisor struct {
	*link

	began    time.Time
	topics   *topicSync
	groups   *groupSync
	attempts attempts
	// turn is held by a promotion, and by duties that must not overlap one. Its capacity is 1.
	turn chan struct{}

	mu       sync.Mutex
	failures map[string]error  // by duty
	stranded map[uint64]uint64 // offsets, by the topic's Created
}

// duty is a supervisor's periodic task.
type duty struct {
	name        string
	every       time.Duration
	run         func(context.Context) error
	exclusive   bool // it needs the turn
	whilePaused bool
}

// superviseWhileLeader runs a supervisor, and publishes it in current, whenever this node leads the metadata.
func superviseWhileLeader(ctx context.Context, l *link, current *atomic.Pointer[supervisor]) {
	for meta := l.Store.Metadata(); ctx.Err() == nil; clock.Sleep(ctx, reconcileInterval) {
		term := meta.Leadership()
		if !term.Ready {
			continue
		}
		s := &supervisor{
			link: l, began: time.Now(), topics: newTopicSync(l), groups: newGroupSync(l),
			turn: make(chan struct{}, 1), failures: map[string]error{},
		}
		leading, resign := context.WithCancel(ctx)
		var workers sync.WaitGroup
		workers.Go(func() { s.groups.run(leading) })
		for _, d := range s.duties() {
			workers.Go(func() { s.repeat(leading, d) })
		}
		current.Store(s)
		for clock.Sleep(ctx, reconcileInterval) && meta.Leadership() == term {
		}
		current.Store(nil)
		resign()
		workers.Wait()
	}
}

func (s *supervisor) duties() []duty {
	return []duty{
		{name: "copy the topics", every: 10 * time.Second, run: s.syncACLsAndTopics, exclusive: true},
		{name: "copy the configs", every: 30 * time.Second, run: s.topics.syncConfigs, exclusive: true, whilePaused: true},
		{name: "cancel a promotion", every: time.Second, run: s.cancelPromotions, exclusive: true, whilePaused: true},
		{name: "record the progress", every: 5 * time.Second, run: s.recordSynced, whilePaused: true},
		{name: "check for stranded records", every: 5 * time.Second, run: s.countStranded},
	}
}

// repeat runs a duty at its interval, and soon after each change of the mirror's settings.
func (s *supervisor) repeat(ctx context.Context, d duty) {
	var last *metadata.Mirror
	for due := time.Now(); ctx.Err() == nil; clock.Sleep(ctx, time.Second) {
		_, m := s.mirror()
		if m == nil || m == last && time.Now().Before(due) {
			continue
		}
		var err error
		if !m.Paused || d.whilePaused {
			err = s.perform(ctx, d)
		}
		if last, due = m, time.Now().Add(d.every); err != nil {
			due = time.Now().Add(dutyRetry)
		}
		s.mu.Lock()
		first := s.failures[d.name] == nil
		s.failures[d.name] = err
		s.mu.Unlock()
		if first && err != nil && ctx.Err() == nil {
			s.Logger.Warn("mirror cannot "+d.name, "mirror", s.name, "error", err)
		}
	}
}

func (s *supervisor) perform(ctx context.Context, d duty) error {
	if d.exclusive {
		if !s.takeTurn(ctx) {
			return ctx.Err()
		}
		defer s.endTurn()
	}
	ctx, cancel := context.WithTimeout(ctx, dutyTimeout)
	defer cancel()
	return d.run(ctx)
}

func (s *supervisor) takeTurn(ctx context.Context) bool {
	select {
	case s.turn <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

func (s *supervisor) endTurn() { <-s.turn }

// syncACLsAndTopics creates no topic without its denies.
func (s *supervisor) syncACLsAndTopics(ctx context.Context) error {
	if err := s.topics.syncACLs(ctx); err != nil {
		return err
	}
	return s.topics.syncTopics(ctx)
}

func (s *supervisor) problems() []string {
	problems := s.topics.problems()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(s.failures)) {
		if err := s.failures[name]; err != nil {
			problems = append(problems, fmt.Sprintf("cannot %s: %.500v", name, err))
		}
	}
	return problems
}

// topicsWhere returns the mirror's topics that satisfy a condition, in the current catalog.
func (l *link) topicsWhere(keep func(*metadata.Topic) bool) (topics []*metadata.Topic) {
	for t := range l.Store.Catalog().MirrorTopics(l.id) {
		if keep(t) {
			topics = append(topics, t)
		}
	}
	return topics
}

// recordSynced commits when the topics last had all of the source. A new primary starts from that time.
func (s *supervisor) recordSynced(ctx context.Context) error {
	reports := s.progress(ctx)
	return s.changeTopics(ctx, s.topicsWhere(copying), func(t *metadata.Topic, m *metadata.TopicMirror) {
		synced := syncedOf(t, reports)
		accepted := m.Synced < m.GapsAccepted && m.GapsAccepted <= synced // the acceptance ends here
		if synced != 0 && (accepted || age(synced, m.Synced).Microseconds() >= syncedPrecision) {
			m.Synced = synced
		}
	})
}

// countStranded counts the offsets that the source has accepted since each topic's promotion. A count that cannot be renewed is kept.
func (s *supervisor) countStranded(ctx context.Context) error {
	promoted := s.topicsWhere(func(t *metadata.Topic) bool { return t.Mirror.State == wire.MirrorPromoted })
	if len(promoted) == 0 {
		return nil
	}
	found, err := s.source.Topics(ctx, namesOf(promoted))
	if err != nil {
		return err
	}
	var partitions []source.Partition
	recreated := map[string]bool{}
	for _, t := range promoted {
		atSource := found[t.Kafka.Name]
		if err := checkTopic(t.Mirror, atSource); err == nil || isRecreated(err) {
			recreated[t.Kafka.Name] = err != nil
			for _, p := range atSource.Partitions {
				partitions = append(partitions, source.Partition{Topic: t.Kafka.Name, ID: p.Partition})
			}
		}
	}
	ends, err := s.source.ListOffsets(ctx, partitions, source.End)
	counts, reports, cat := map[string]uint64{}, s.progress(ctx), s.Store.Catalog()
	for p, end := range ends {
		t := cat.KafkaTopic(p.Topic)
		neverCopied := t != nil && (p.ID < 0 || int(p.ID) >= len(t.Partitions) || !t.Partitions[p.ID].Mirrored)
		if recreated[p.Topic] { // as by a forgotten producer, after the original was deleted
			counts[p.Topic] += uint64(end)
		} else if reports[p].Ended || neverCopied {
			counts[p.Topic] += uint64(max(0, end-reports[p].End))
		}
	}
	before, stranded := s.strandedOffsets(), map[uint64]uint64{}
	for _, t := range promoted {
		if stranded[t.Created] = max(before[t.Created], counts[t.Kafka.Name]); before[t.Created] == 0 && stranded[t.Created] > 0 {
			s.Logger.Error("the source has records that a promoted topic lacks", "mirror", s.name, "topic", t.Kafka.Name,
				"offsets", stranded[t.Created])
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stranded = stranded
	return err
}

// strandedOffsets returns a map that is never modified.
func (s *supervisor) strandedOffsets() map[uint64]uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.stranded
}
