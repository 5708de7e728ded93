package server

import (
	"context"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
)

// shutdownFlushRetry is the pause after a failed attempt. The usual cause, a replica that is just starting or stopping, is brief.
const shutdownFlushRetry = 250 * time.Millisecond

// flushForShutdown makes the node safe to kill, beside the rest of the shutdown: a slow disk must not delay the handover.
// finish lets the current attempt end, unless its context is done first. It must return before the host is closed.
func (s *Server) flushForShutdown() (finish func(context.Context)) {
	attempts, abort := context.WithCancel(context.Background())
	retries, stopRetrying := context.WithCancel(attempts)
	done := make(chan struct{})
	go func() {
		defer close(done)
		s.flushUntilRecorded(attempts, retries)
	}()
	return func(ctx context.Context) {
		defer abort()
		defer context.AfterFunc(ctx, abort)()
		stopRetrying()
		<-done
	}
}

func (s *Server) flushUntilRecorded(attempts, retries context.Context) {
	for warned := false; ; warned = true {
		err := s.host.FlushForShutdown(attempts)
		if err == nil {
			s.log.Info("all acknowledged writes are flushed; the node can now be killed safely")
			return
		}
		if !clock.Sleep(retries, shutdownFlushRetry) {
			return // Close flushes too, and reports what fails
		}
		if !warned {
			s.log.Warn("cannot flush all logs yet; if the node is killed now, it may restart as after a power failure", "error", err)
		}
	}
}
