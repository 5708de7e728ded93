package mirror

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/whippetmq/whippet/internal/state/metadata"
)

// After a cancelled promotion, writes flow for restFactor times as long as they were paused, and for at least quietPeriod.
const restFactor = 5

// attempts remembers the promotions and failovers of one supervisor. The zero value is ready for use.
type attempts struct {
	mu        sync.Mutex
	cancelled map[string]cancellation // by topic name
	notes     map[uint64][]string     // by the topic's Created
}

type cancellation struct {
	why   error
	until time.Time
}

// cancel keeps a repeated promotion from pausing the writes again before producers have retried.
func (a *attempts) cancel(topics []*metadata.Topic, why error, began, now time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.cancelled == nil {
		a.cancelled = map[string]cancellation{}
	}
	for _, t := range topics {
		a.cancelled[t.Kafka.Name] = cancellation{why, now.Add(max(quietPeriod, restFactor*now.Sub(began)))}
	}
}

func (a *attempts) blockers(now time.Time) (blockers []blocker) {
	a.mu.Lock()
	defer a.mu.Unlock()
	maps.DeleteFunc(a.cancelled, func(_ string, c cancellation) bool { return !now.Before(c.until) })
	for topic, c := range a.cancelled {
		reason := fmt.Sprintf("writes are not paused again before %s UTC, because the last attempt was cancelled: %.300v",
			c.until.UTC().Format(time.TimeOnly), c.why)
		blockers = append(blockers, blocker{topic, reason, true})
	}
	return blockers
}

// note records what a topic's promotion or failover means for its records. It ignores an empty text.
func (a *attempts) note(t *metadata.Topic, text string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.notes == nil {
		a.notes = map[uint64][]string{}
	}
	if text != "" && !slices.Contains(a.notes[t.Created], text) {
		a.notes[t.Created] = append(a.notes[t.Created], text)
	}
}

func (a *attempts) notesOf(t *metadata.Topic) []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clone(a.notes[t.Created])
}
