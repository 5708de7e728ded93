package mirror

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/whippetmq/whippet/internal/coordinator"
	"github.com/whippetmq/whippet/internal/metadata"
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
	kafka      map[string]wire.MirrorGroup
	iggy       []wire.MirrorGroup
	outcomes   map[string]coordinator.MirrorOutcome
	iggyCopied map[iggyGroupKey]bool // the groups of the last round whose Iggy offsets were all stored
	synced     time.Time             // when the last round began that was stored completely
	failures   []string              // of the last round that was stored
	delay      error                 // why the latest round has not been stored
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
	mirrored := map[string]bool{}
	for _, t := range r.topics {
		mirrored[t.Kafka.Name] = true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	kafka := map[string]wire.MirrorGroup{}
	for name, g := range r.groups {
		topics := slices.DeleteFunc(g.topics(), func(topic string) bool { return !mirrored[topic] })
		if old, known := s.kafka[name]; known && g.err != nil {
			kafka[name] = old
		} else if len(topics) > 0 {
			kafka[name] = wire.MirrorGroup{Name: name, Topics: topics, SourceMembers: uint32(g.members), Pending: !known || old.Pending}
		}
	}
	s.kafka, s.iggy = kafka, iggyGroupsOf(m, r)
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

func (s *groupReport) setStored(r *offsetRound, outcomes map[string]coordinator.MirrorOutcome, failures []error) {
	var problems []string
	for _, err := range failures {
		problems = append(problems, fmt.Sprintf("cannot copy some offsets: %.500v", err))
	}
	for name, o := range outcomes {
		if o == coordinator.MirrorLocalIncomplete {
			problems = append(problems, fmt.Sprintf(
				"group %.255q has offsets at the source for a topic in which it has none here; they are not copied, because it is in use", name))
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for name, g := range s.kafka {
		if o, offered := outcomes[name]; offered && outcomeError(o) == nil {
			g.Pending = false
			s.kafka[name] = g
		}
	}
	if s.outcomes, s.failures = outcomes, limitGroupProblems(problems); len(failures) == 0 {
		s.synced = r.began
	}
}

func (s *groupReport) setIggyStored(m *metadata.Mirror, r *offsetRound) {
	copied := map[iggyGroupKey]bool{}
	for _, g := range iggyGroupsOf(m, r) {
		copied[iggyGroupKey{g.Name, g.Topics[0]}] = true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.iggyCopied = copied
}

func limitGroupProblems(problems []string) []string {
	if slices.Sort(problems); len(problems) <= maxGroupProblems {
		return problems
	}
	return append(problems[:maxGroupProblems], fmt.Sprintf("and %d more problems with groups", len(problems)-maxGroupProblems))
}

func (s *groupReport) kafkaGroups() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.kafka))
}

func (s *groupReport) describe() (groups []wire.MirrorGroup, ageMillis int64, problems []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	groups, ageMillis, problems = slices.Clone(s.iggy), -1, slices.Clone(s.failures)
	for i, g := range groups {
		groups[i].Pending = !g.Local && !s.iggyCopied[iggyGroupKey{g.Name, g.Topics[0]}]
	}
	for name, g := range s.kafka {
		o := s.outcomes[name]
		g.Name, g.Local = strings.ToValidUTF8(name, "?"), o == coordinator.MirrorLocal || o == coordinator.MirrorLocalIncomplete
		groups = append(groups, g)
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
