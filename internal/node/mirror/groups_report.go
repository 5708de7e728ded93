package mirror

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// maxGroupProblems is how many problems of one sort a status lists.
const maxGroupProblems = 10

// groupReport is what the rounds have found, for a mirror's status.
type groupReport struct {
	mu sync.Mutex
	groupFindings
}

type groupFindings struct {
	kafka      map[string]reportedGroup
	iggy       []wire.MirrorGroup
	inUse      []blocker             // of the last round that was read
	uncopied   []blocker             // of the last round that was stored
	iggyCopied map[iggyGroupKey]bool // the groups of the last round whose Iggy offsets were all stored
	synced     time.Time             // when the last round began that was stored completely
	failures   []string              // of the last round that was stored
	delay      error                 // why the latest round has not been stored
}

type reportedGroup struct {
	wire.MirrorGroup

	share   bool
	invalid bool // it is only a problem, since it would be pending forever
}

type iggyGroupKey struct{ name, topic string }

func (s *groupReport) clear() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.groupFindings = groupFindings{}
}

// setDelay reports whether a delay has just begun.
func (s *groupReport) setDelay(err error) (began bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	began, s.delay = s.delay == nil && err != nil, err
	return began
}

// setRead lists the groups of a round. A Kafka group that could not be read keeps its entry.
func (s *groupReport) setRead(m *metadata.Mirror, r *offsetRound) {
	mirrored, inUse := r.topicNames(), r.inUse()
	s.mu.Lock()
	defer s.mu.Unlock()
	kafka := map[string]reportedGroup{}
	for name, g := range r.groups {
		topics := slices.DeleteFunc(g.topics(), func(topic string) bool { return !mirrored[topic] })
		if old, known := s.kafka[name]; known && g.err != nil {
			kafka[name] = old
		} else if len(topics) > 0 || g.readsUnknownTopics() {
			old.Name, old.Topics, old.SourceMembers = strings.ToValidUTF8(name, "?"), topics, uint32(g.members)
			old.Pending, old.share = (!known || old.Pending) && len(g.offsets)+len(g.queue.partitions()) > 0, g.queue != nil
			kafka[name] = old
		}
	}
	s.kafka, s.iggy, s.inUse = kafka, iggyGroupsOf(m, r), inUse
}

// iggyGroupsOf has an entry for each group and topic, because Iggy's groups belong to their topic.
func iggyGroupsOf(m *metadata.Mirror, r *offsetRound) (groups []wire.MirrorGroup) {
	for _, t := range r.topics {
		members := map[string]uint32{}
		for _, p := range mirroredPartitions(t) {
			for _, o := range r.consumers[p] {
				if o.Kind == wire.ConsumerGroup {
					members[o.Name] = o.Members
				}
			}
		}
		for name, n := range members {
			if local := t.Group(wire.Name(name)); local != nil && m.MatchesGroup(name) {
				groups = append(groups, wire.MirrorGroup{Name: name, Topics: []string{t.Kafka.Name}, SourceMembers: n, Local: local.MemberCount() > 0})
			}
		}
	}
	return groups
}

func (s *groupReport) setStored(m *metadata.Mirror, r *offsetRound, result roundResult) {
	uncopied := result.blockers(r)
	var problems []string
	for _, b := range uncopied {
		problems = append(problems, b.reason)
	}
	for _, err := range []error{r.incomplete, result.iggyFailure} {
		if err != nil {
			problems = append(problems, fmt.Sprintf("cannot copy some offsets: %.500v", err))
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for name, g := range s.kafka {
		if offered := result.groups[name]; offered.copied {
			g.Pending, g.Local = false, offered.local
		} else {
			g.invalid = errors.Is(offered.err, errInvalidID)
		}
		s.kafka[name] = g
	}
	if s.uncopied, s.failures = uncopied, limitGroupProblems(problems); r.incomplete == nil && result.failure() == nil {
		s.synced = r.began
	}
	if result.iggyFailure == nil {
		s.iggyCopied = map[iggyGroupKey]bool{}
		for _, g := range iggyGroupsOf(m, r) {
			s.iggyCopied[iggyGroupKey{g.Name, g.Topics[0]}] = true
		}
	}
}

func limitGroupProblems(problems []string) []string {
	slices.Sort(problems)
	if problems = slices.Compact(problems); len(problems) <= maxGroupProblems {
		return problems
	}
	return append(problems[:maxGroupProblems], fmt.Sprintf("and %d more problems with groups", len(problems)-maxGroupProblems))
}

// knownGroups returns the Kafka groups of the last round, unread.
func (s *groupReport) knownGroups() sourceGroups {
	s.mu.Lock()
	defer s.mu.Unlock()
	groups := sourceGroups{}
	for name, g := range s.kafka {
		groups[name] = newSourceGroup(g.share)
	}
	return groups
}

func (s *groupReport) blockers() []blocker {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Concat(s.inUse, s.uncopied)
}

func (s *groupReport) describe() (groups []wire.MirrorGroup, ageMillis int64, problems []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	groups, ageMillis, problems = slices.Clone(s.iggy), -1, slices.Clone(s.failures)
	for i, g := range groups {
		groups[i].Pending = !g.Local && !s.iggyCopied[iggyGroupKey{g.Name, g.Topics[0]}]
	}
	for _, g := range s.kafka {
		if !g.invalid {
			groups = append(groups, g.MirrorGroup)
		}
	}
	slices.SortFunc(groups, func(a, b wire.MirrorGroup) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), slices.Compare(a.Topics, b.Topics))
	})
	if !s.synced.IsZero() {
		ageMillis = time.Since(s.synced).Milliseconds()
	}
	if s.delay != nil {
		problems = append(problems, fmt.Sprintf("cannot copy the latest group offsets: %.500v", s.delay))
	}
	return groups, ageMillis, problems
}
