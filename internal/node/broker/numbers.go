package broker

import (
	"slices"
	"sync"
	"time"

	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

// numbers are the request numbers of a client's partition operations (sends and offset writes) on one connection.
//
// A partition recognises a replay by client, number and body. That is not enough for clients that use a number more than once: some send
// every partition operation under the number of their next metadata operation, so two identical requests may still be distinct operations
// (store offset 5, delete it, store 5). But a client repeats a request only when it was told 57 or 58, or over a new connection. So a
// number that comes again otherwise was used for something new, and from then on the numbers of this client on this connection mean
// nothing.
//
// The zero value is ready. Its methods may be called from any goroutine.
type numbers struct {
	mu      sync.Mutex
	client  wire.U128
	taken   []span  // under way, or answered with anything but 57 and 58; ascending, with a gap between any two
	unknown []doubt // answered 57, and nothing certain since; oldest first
	reused  bool    // one came again that was taken; the rest is empty then
}

type span struct{ first, last uint64 }

type doubt struct {
	request uint64
	since   time.Time // of the last 57
}

const (
	// maxSpans bounds numbers.taken. Gaps are where metadata operations took a number, and where a request may come again.
	// Beyond the bound the oldest gap closes. What is repeated out of it counts as new: it may be stored twice, and a new
	// message is never not stored at all.
	maxSpans = 1024
	// maxUnknown bounds numbers.unknown. Clients that cannot route have one request on its way, few have some.
	maxUnknown = 256
	// repeatTime is how long Iggy's clients retry a request. A later request with the same number is a new one.
	repeatTime = 30 * time.Second
)

// takeNumber is take for the connection's client. One that knows the extension uses a number once, and may repeat after any answer: an
// error that its replay meets, a full disk for instance, says nothing of the first attempt.
func (c *Conn) takeNumber(request uint64) uint64 {
	if c.extended.Load() {
		return request
	}
	return c.numbers.take(request)
}

// take records an operation that has arrived, and returns the number under which a partition deduplicates it; 0 = no deduplication.
func (n *numbers) take(request uint64) uint64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.reused {
		return 0
	}
	i := n.above(request)
	if i > 0 && request <= n.taken[i-1].last {
		n.taken, n.unknown, n.reused = nil, nil, true
		return 0
	}
	before := i > 0 && n.taken[i-1].last == request-1
	after := i < len(n.taken) && n.taken[i].first == request+1
	switch {
	case before && after:
		n.taken[i-1].last = n.taken[i].last
		n.taken = slices.Delete(n.taken, i, i+1)
	case before:
		n.taken[i-1].last = request
	case after:
		n.taken[i].first = request
	default:
		n.insert(i, span{request, request})
	}
	return request
}

// above returns the index of the first span that begins above a number.
func (n *numbers) above(request uint64) int {
	i := len(n.taken)
	for i > 0 && n.taken[i-1].first > request { // nearly always the last one or two
		i--
	}
	return i
}

func (n *numbers) insert(i int, s span) {
	n.taken = slices.Insert(n.taken, i, s)
	if len(n.taken) > maxSpans {
		n.taken[1].first = n.taken[0].first
		n.taken = slices.Delete(n.taken, 0, 1)
	}
}

// free has a number come again as the same request.
func (n *numbers) free(request uint64) {
	i := n.above(request) - 1
	if i < 0 || request > n.taken[i].last {
		return
	}
	switch s := &n.taken[i]; {
	case s.first == s.last:
		n.taken = slices.Delete(n.taken, i, i+1)
	case request == s.first:
		s.first++
	case request == s.last:
		s.last--
	default:
		rest := span{request + 1, s.last}
		s.last = request - 1
		n.insert(i+1, rest)
	}
}

// inDoubt reports whether the client may still repeat an operation that was answered 57.
func (n *numbers) inDoubt() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return len(n.unknown) > 0 && time.Since(n.unknown[len(n.unknown)-1].since) < repeatTime
}

// tell notes the answer to an operation, before it is written, and gives the code that the client is to get.
//
// Who cannot route takes 58 for the promise that the request is nowhere, and sends it under a new number. That must not
// happen to a request that was answered 57 before: refusing its replay says nothing of the first attempt.
func (n *numbers) tell(request uint64, code wire.ErrorCode, routes bool) wire.ErrorCode {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.reused {
		return code
	}
	at := slices.IndexFunc(n.unknown, func(d doubt) bool { return d.request == request })
	if code == wire.ErrTransientNotAccepted {
		n.free(request)
		if at >= 0 && !routes && time.Since(n.unknown[at].since) < repeatTime {
			return wire.ErrTransientNotCommitted
		}
		return code
	}
	if at >= 0 {
		n.unknown = slices.Delete(n.unknown, at, at+1)
	}
	if code == wire.ErrTransientNotCommitted || code == command.ErrRequestTooOld {
		n.free(request)
		if len(n.unknown) >= maxUnknown {
			n.unknown = slices.Delete(n.unknown, 0, 1)
		}
		n.unknown = append(n.unknown, doubt{request, time.Now()})
	}
	return code
}
