package cluster

import (
	"fmt"
	"slices"
	"sync"
	"time"
)

// maxEvents is how many events a node keeps.
const maxEvents = 100

// Event is a change of the cluster that a node has seen. It names no topic, so whoever may read servers may see it.
type Event struct {
	Time time.Time
	Bad  bool
	Node string // that it concerns, if any
	Text string
}

// Events keeps the latest events in memory. The zero value is ready, and safe for concurrent use.
type Events struct {
	mu     sync.Mutex
	latest []Event // newest first; replaced, never modified
}

// Note records an ordinary event. If it concerns a node, the text continues a sentence that begins with the node's name.
func (e *Events) Note(node, text string) { e.add(Event{Node: node, Text: text}) }

// Alert is Note for bad news.
func (e *Events) Alert(node, text string) { e.add(Event{Bad: true, Node: node, Text: text}) }

func (e *Events) add(event Event) {
	if event.Time = time.Now(); event.Node != "" {
		event.Text = fmt.Sprint(event.Node, " ", event.Text)
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.latest = slices.Concat([]Event{event}, e.latest[:min(len(e.latest), maxEvents-1)])
}

// Latest returns the events, newest first. The caller must not modify them.
func (e *Events) Latest() []Event {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.latest
}

// Lost returns when a node became unreachable, or zero if its latest event is another one or no longer kept.
func (e *Events) Lost(node string) time.Time {
	events := e.Latest()
	if i := slices.IndexFunc(events, func(event Event) bool { return event.Node == node }); i >= 0 && events[i].Bad {
		return events[i].Time
	}
	return time.Time{}
}
