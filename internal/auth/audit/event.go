// Package audit writes a node's audit log: one JSON object per line for logins, denials, administration and access.
//
// Recording never waits for the file. What cannot be queued or written is counted, and the log itself then says how many events it lacks.
package audit

import (
	"encoding/json"
	"strings"
	"time"
)

// Kind is the type of an event.
type Kind string

// The kinds that an operator can select.
const (
	Login  Kind = "login"
	Denied Kind = "denied"
	Admin  Kind = "admin"
	Access Kind = "access"
)

// dropped is the kind of the line that reports lost events.
const dropped Kind = "dropped"

// Kinds lists those that an operator can select.
func Kinds() []Kind { return []Kind{Login, Denied, Admin, Access} }

// Result is the outcome of what an event describes.
type Result string

// The results.
const (
	Success Result = "success"
	Failure Result = "failure"
	// Unknown is the result of a change that timed out, and may still take effect.
	Unknown Result = "unknown"
)

// Event is what one line records. It must hold no secret and no payload. Fields that do not apply are empty, and are left out.
type Event struct {
	Kind      Kind   `json:"event"`
	User      string `json:"user,omitempty"`
	Mechanism string `json:"mechanism,omitempty"`
	// Address has no port, so that the events of a client that reconnects are equal.
	Address   string `json:"address,omitempty"`
	Listener  string `json:"listener,omitempty"`
	Protocol  string `json:"protocol,omitempty"`
	ClientID  string `json:"client_id,omitempty"`
	Operation string `json:"operation,omitempty"`
	Resource  string `json:"resource,omitempty"`
	Result    Result `json:"result,omitempty"`
	// Reason is the ACL or permission that decided, or why a login failed.
	Reason string `json:"reason,omitempty"`
	// Index is the position of a change in the metadata log.
	Index uint64 `json:"index,omitempty"`
	// Details is the JSON text of an object with the arguments of a change.
	Details string `json:"-"`
}

const (
	// maxField bounds a field, because clients choose names before they have logged in. Valid names are shorter.
	maxField = 1024
	// MaxDetails bounds [Event.Details].
	MaxDetails = 64 << 10
)

// bounded returns a copy that shares no memory with a request, and whose fields are within their limits.
func (e Event) bounded() Event {
	for _, field := range []*string{&e.User, &e.Mechanism, &e.ClientID, &e.Resource, &e.Reason} {
		if len(*field) > maxField {
			*field = (*field)[:maxField] + "…"
		} else {
			*field = strings.Clone(*field)
		}
	}
	if len(e.Details) > MaxDetails {
		e.Details = `{"truncated":true}`
	}
	return e
}

// entry is an event that occurred count times, the last of them at a time.
type entry struct {
	Event
	at    time.Time
	count uint64
}

// line encodes the entry. JSON escapes line breaks and quotes, so a name stays one field.
func (e entry) line(node string) ([]byte, error) {
	text, err := json.Marshal(struct {
		Time string `json:"time"`
		Node string `json:"node"`
		Event
		Details json.RawMessage `json:"details,omitempty"`
		Count   uint64          `json:"count"`
	}{e.at.UTC().Format("2006-01-02T15:04:05.000000Z"), node, e.Event, json.RawMessage(e.Details), e.count})
	return append(text, '\n'), err
}
