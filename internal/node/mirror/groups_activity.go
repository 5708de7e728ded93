package mirror

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"maps"
	"strconv"
	"sync"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// The kinds of readers.
const (
	groupReader     = "group"
	queueReader     = "queue"
	iggyGroupReader = "Iggy group"
	consumerReader  = "consumer"
)

// reader is anything that has a position in a topic of the source.
type reader struct{ kind, name, topic string }

func (r reader) String() string { return fmt.Sprintf("%s %.255q", r.kind, r.name) }

func (g *sourceGroup) reader(name, topic string) reader {
	if g.queue != nil {
		return reader{queueReader, name, topic}
	}
	return reader{groupReader, name, topic}
}

func iggyReader(o store.ConsumerOffset, topic string) reader {
	if o.Kind == wire.ConsumerGroup {
		return reader{iggyGroupReader, o.Name, topic}
	}
	return reader{consumerReader, cmp.Or(o.Name, strconv.FormatUint(uint64(o.Key), 10)), topic}
}

// position summarizes where a reader is in all partitions of its topic.
type position struct {
	digest     uint64
	hasMembers bool
}

// positions omits the readers that the round knows only in part.
func (r *offsetRound) positions() map[reader]position {
	all := map[reader]position{}
	add := func(who reader, partition int32, encoded []byte, hasMembers bool) {
		all[who] = position{all[who].digest + xxh3.HashSeed(encoded, uint64(partition)), hasMembers}
	}
	for name, g := range r.groups {
		if g.err != nil || len(g.unstable) > 0 {
			continue
		}
		for p, o := range g.offsets {
			add(g.reader(name, p.Topic), p.ID, binary.AppendVarint(nil, o.next), false)
		}
		for p, in := range g.queue.partitions() {
			if reported, drained := g.queue.drained[p]; drained { // or a new message would look like a change
				in.Progress = reported
			}
			add(g.reader(name, p.Topic), p.ID, in.Progress.Append(nil), false)
		}
		for _, topic := range g.topicsOfMembers() {
			who := g.reader(name, topic)
			all[who] = position{all[who].digest, true}
		}
	}
	if r.incomplete != nil {
		return all
	}
	for p, offsets := range r.consumers {
		for _, o := range offsets {
			add(iggyReader(o, p.Topic), p.ID, binary.AppendUvarint(nil, o.Offset), o.Members > 0)
		}
	}
	return all
}

// sightingRetention is how long a reader or a topic is remembered that no round has.
const sightingRetention = 10 * time.Minute

// activity finds the readers that run at the source without being members, such as Flink's, by the changes of their positions.
type activity struct {
	mu      sync.Mutex
	round   uint64               // the latest one observed
	topics  map[string]time.Time // when a round last had all readers of each
	readers map[reader]sighting
	// inherited has the topics that an earlier metadata leader has watched, until they are in topics. What it saw is lost.
	inherited map[string]bool
}

type sighting struct {
	position

	at        time.Time
	changed   time.Time // zero = not since it had members
	unwatched bool      // changed is only when the watch began
}

func newActivity(existing []*metadata.Topic) *activity {
	a := &activity{topics: map[string]time.Time{}, readers: map[reader]sighting{}, inherited: map[string]bool{}}
	for _, t := range existing {
		a.inherited[t.Kafka.Name] = true
	}
	return a
}

func (a *activity) observe(r *offsetRound) {
	positions, topics := r.positions(), r.topicNames()
	a.mu.Lock()
	defer a.mu.Unlock()
	if r.number < a.round {
		return
	}
	a.round = r.number
	for who, now := range positions {
		if topics[who.topic] {
			a.sight(who, now, r.began)
		}
	}
	if r.incomplete != nil {
		return
	}
	for name := range topics {
		a.topics[name] = r.began
		delete(a.inherited, name)
	}
	if !r.partial {
		maps.DeleteFunc(a.readers, func(_ reader, s sighting) bool { return r.began.Sub(s.at) > sightingRetention })
		maps.DeleteFunc(a.topics, func(_ string, at time.Time) bool { return r.began.Sub(at) > sightingRetention })
	}
}

func (a *activity) sight(who reader, now position, at time.Time) {
	s, known := a.readers[who]
	switch _, watched := a.topics[who.topic]; {
	case now.hasMembers, s.hasMembers: // they explain any change, including their last commit
		s.changed = time.Time{}
	case known && s.digest != now.digest, !known && watched:
		s.changed, s.unwatched = at, false
	case !known && a.inherited[who.topic]:
		s.changed, s.unwatched = at, true
	}
	s.position, s.at = now, at
	a.readers[who] = s
}

// blockers has one for each selected reader that may still be running.
func (a *activity) blockers(m *metadata.Mirror, now time.Time) (all []blocker) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for who, s := range a.readers {
		if now.Sub(s.changed) >= quietPeriod || !m.MatchesGroup(who.name) {
			continue
		}
		reason := fmt.Sprintf("%v has committed at the source in the last %v: move or stop it", who, quietPeriod)
		if s.unwatched {
			reason = fmt.Sprintf("a new metadata leader must watch the source's commits for %v", quietPeriod)
		}
		all = append(all, blocker{topic: who.topic, reason: reason, forcible: true})
	}
	return all
}
