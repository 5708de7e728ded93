package client

import (
	"context"
	"time"
)

// A slow connection is not a dead one. A retry would move the same bytes again, so timeouts exclude the time that bytes spend in transit.
// That time is measured for replies. For requests it is estimated, because a socket's buffer hides their progress.

const (
	// slowUpload is the lowest rate that the estimate allows for, in bytes per second. The server demands the same of a request's body.
	slowUpload = 64 << 10
	// carrierRead limits one read of a connection other than plain TCP, which may return only when the buffer is full.
	carrierRead = 64 << 10
)

// uploadTime returns how long the unanswered requests may take to reach the server. Unless they are very large, it leaves time to retry
// them on another connection. It requires l.mu.
func (l *link) uploadTime() time.Duration {
	return max(min(time.Duration(l.bytes/slowUpload)*time.Second, l.o.RequestTimeout/2), time.Duration(l.bytes>>20)*time.Second)
}

// downloadTime returns the total time that the link has spent receiving the bodies of replies.
func (l *link) downloadTime() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.downloading
}

// progressReader reads a link's connection, and counts each part of a reply's body as a sign of life.
type progressReader struct {
	l      *link
	inBody bool
}

func (r *progressReader) Read(p []byte) (int, error) {
	l := r.l
	if !r.inBody {
		return l.conn.Read(p)
	}
	if !l.plain {
		p = p[:min(len(p), carrierRead)]
	}
	start := time.Now()
	n, err := l.conn.Read(p)
	if n > 0 {
		l.mu.Lock()
		l.heard = time.Now()
		l.downloading += l.heard.Sub(start)
		l.replies++
		l.mu.Unlock()
	}
	return n, err
}

// roundTripWithin is roundTrip with a timeout that pauses while the link receives a reply: the call's own, or one that precedes it.
func (l *link) roundTripWithin(ctx context.Context, timeout time.Duration, req call) (*syncCall, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	if req.read.route != nil {
		req.read.abandon = func() { cancel(nil) }
	}
	due := time.Now().Add(timeout - l.downloadTime())
	defer time.AfterFunc(timeout, func() {
		for ctx.Err() == nil {
			if left := time.Until(due) + l.downloadTime(); left <= 0 || sleep(ctx, left) != nil {
				cancel(errTimeout)
			}
		}
	}).Stop()
	return l.roundTrip(ctx, req)
}
