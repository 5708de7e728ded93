package metrics

import "sync/atomic"

// Traffic counts the messages of one partition until a reader takes them. It is not striped, because a node has thousands. Its methods
// may be called from any goroutine.
type Traffic struct{ messages, bytes atomic.Uint64 }

// Add counts a batch or a reply.
func (t *Traffic) Add(messages uint32, bytes int) {
	if messages > 0 {
		t.messages.Add(uint64(messages))
		t.bytes.Add(uint64(bytes))
	}
}

// Take returns what was added since the last call.
func (t *Traffic) Take() (messages, bytes uint64) { return t.messages.Swap(0), t.bytes.Swap(0) }
