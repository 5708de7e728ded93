package client

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"
)

// A lane retries its undecided writes in rounds. A round ends like a first attempt: with an outcome, at its deadline, or with an error
// that says nothing about the original, such as a full disk. A write that no further round can help is stuck.
const (
	retryRound    = DefaultRequestTimeout
	retryInterval = time.Second // the least time between the starts of two rounds
)

// retryAt returns when the next round of an undecided write starts, or zero. One in flight first gets its reply or loses its link.
func (w *write) retryAt() time.Time {
	if w.stuck != nil || w.inFlight {
		return time.Time{}
	}
	return w.since.Add(retryInterval)
}

// nextRetry is retryAt of the first undecided write, which blocks the others.
func (k *laneCore) nextRetry() time.Time {
	if i := slices.IndexFunc(k.list, (*write).undecided); i >= 0 {
		return k.list[i].retryAt()
	}
	return time.Time{}
}

// retry starts the rounds that are due. That changes which link the lane wants, so it must precede the choice of one.
func (k *laneCore) retry(now time.Time, fx *effects) {
	for _, w := range k.list {
		if !w.undecided() {
			continue
		}
		if at := w.retryAt(); at.IsZero() || now.Before(at) {
			return
		}
		if w.ambiguous && w.tooOld(now) {
			w.markStuck(errTooOld, fx)
			return
		}
		w.retrying, w.since, w.due = true, now, now.Add(retryRound)
		k.verified = false // the topic may have been recreated since
	}
}

// endRetry ends a round. A failure is recorded before the write leaves the lane, so Resolve always finds it in one of the two places.
func (w *write) endRetry(err error, fx *effects) {
	if w.retrying = false; err != nil && !errors.Is(err, ErrOutcomeUnknown) {
		w.decider.doubts.fail(err)
		w.decider.doubts.keepForFlush(err)
		fx.notices = append(fx.notices, notWritten(w.topic, err))
	}
}

func notWritten(topic spelling, err error) notice {
	return notice{slog.LevelWarn, "a send of unknown outcome was not written", topic, err}
}

func (w *write) markStuck(why error, fx *effects) {
	if w.stuck == nil {
		w.stuck = fmt.Errorf("%w: %w; call Abandon on its producer, or Unblock on another one; ContinueOnUnknown prevents this", ErrBlocked, why)
		fx.notices = append(fx.notices, notice{slog.LevelError, "sends to a partition are blocked", w.topic, w.stuck})
	}
}

// block returns the error of the first stuck write, or nil if the lane needs no help from the program.
func (k *laneCore) block() error {
	for _, w := range k.list {
		if w.stuck != nil && w.decider != nil {
			return w.stuck
		}
	}
	return nil
}

func (ln *lane) block() error {
	ln.mu.Lock()
	defer ln.mu.Unlock()
	return ln.core.block()
}

// withBlock adds the result of block to the cause of a failure.
func withBlock(cause, block error) error {
	if block == nil {
		return cause
	}
	return fmt.Errorf("%w: %w", cause, block)
}

// notice is a log entry about a write for which no caller may be waiting.
type notice struct {
	level slog.Level
	text  string
	topic spelling
	err   error
}

func (ln *lane) log(n notice) {
	attrs := []any{"stream", n.topic.stream.String(), "topic", n.topic.topic.String()}
	if !ln.key.anyPartition {
		attrs = append(attrs, "partition", ln.key.partition)
	}
	ln.c.h.logger().Log(ln.c.ctx, n.level, n.text, append(attrs, "error", n.err)...)
}
