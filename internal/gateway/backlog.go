package gateway

import "time"

const (
	// backlogPrecision is how often a Backlog asks the socket, and how long its reader may wait for data before it has caught up.
	backlogPrecision = 250 * time.Millisecond
	// maxBacklogMarks covers a minute. A request that old is late for every purpose.
	maxBacklogMarks = 240
	// FullWindow is the amount of unread data that may fill a socket's receive window. Whatever the client writes next then stays in its
	// own buffer, including its close.
	FullWindow = 60 << 10
	// clientBuffer is the largest send buffer that Linux gives a socket by default.
	clientBuffer = 4 << 20
	// usualPipeline is how many requests most clients send without a response.
	usualPipeline = 5
)

// Backlog estimates how long each request of a connection has spent in socket buffers while earlier ones had to wait. Its client counts
// that time against the request's timeout. The zero value is ready to use.
type Backlog struct {
	// Deep says that the client fills its send buffer, and does not stop after the usual number of requests.
	Deep bool

	position int64         // in the stream, of the current request
	marks    []backlogMark // by position and by time
	began    time.Time     // of the current request
	ended    time.Time     // of the previous one
	observed time.Time     // when the socket was last asked
	idle     time.Duration // for which the reader has waited for data, since the last mark
}

// backlogMark says that the bytes before a position may have been sent at a time.
type backlogMark struct {
	end  int64
	sent time.Time
}

// Begin is called when the first bytes of a request have been read. It returns their age.
func (b *Backlog) Begin(now time.Time) time.Duration {
	b.began = now
	if len(b.marks) == 0 {
		return 0
	}
	b.idle += now.Sub(b.ended)
	if b.idle > backlogPrecision { // a socket that is empty for a moment proves nothing: its window may not have reopened yet
		b.marks = nil
		return 0
	}
	return now.Sub(b.marks[0].sent)
}

// End is called when the reader is ready for the next request. unread returns how many further bytes have arrived.
func (b *Backlog) End(now time.Time, size int, unread func() int) {
	b.position += int64(size)
	b.ended = now
	if now.Sub(b.observed) >= backlogPrecision {
		b.observed = now
		b.mark(b.position + b.sentAfter(int64(size), int64(unread())))
	}
	for len(b.marks) > 0 && b.marks[0].end <= b.position {
		b.marks = b.marks[1:]
	}
}

// mark records how far the client has written.
func (b *Backlog) mark(end int64) {
	known := b.position
	if n := len(b.marks); n > 0 {
		known = max(known, b.marks[n-1].end)
	}
	if end > known && len(b.marks) < maxBacklogMarks {
		b.marks = append(b.marks, backlogMark{end, b.began})
		b.idle = 0
	}
}

// sentAfter estimates how many bytes a client has written after a request, of which some are unread here.
func (b *Backlog) sentAfter(size, unread int64) int64 {
	switch {
	case unread < FullWindow:
		return unread
	case b.Deep:
		return unread + clientBuffer
	}
	return max(unread, min((usualPipeline-1)*size, unread+clientBuffer))
}
