package core

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/cli/output"
)

// ErrCanceled means that another user stopped the operation that a command waits for.
var ErrCanceled = errors.New("canceled")

const (
	progressPoll = 250 * time.Millisecond
	// outageLimit is how long a command keeps waiting while it cannot read the progress.
	outageLimit = 2 * time.Minute
)

// WaitFlags are the flags of a command that starts a long operation in the cluster and waits for it.
type WaitFlags struct {
	NoWait bool          `name:"no-wait" help:"Return as soon as it has started."`
	Limit  time.Duration `name:"limit" placeholder:"DURATION" help:"Stop waiting and fail after this long; the operation continues. Default: no limit."`
}

func (f WaitFlags) Check() error {
	switch {
	case f.Limit < 0:
		return BadUsage("--limit must not be negative")
	case f.Limit > 0 && f.NoWait:
		return BadUsage("--limit and --no-wait are mutually exclusive")
	}
	return nil
}

// Await calls poll until that returns no progress line, and prints the lines that differ, at most one per second. It retries after
// errors that a failover can cause. resume tells the user what happens if the command ends early.
func (f WaitFlags) Await(inv *Invocation, resume string, poll func(context.Context) (progress string, err error)) error {
	tick := time.NewTicker(progressPoll)
	defer tick.Stop()
	var shown string
	var shownAt time.Time
	for start, answered := time.Now(), time.Now(); ; {
		ctx, cancel := context.WithTimeout(inv.Ctx, StatusLimit)
		progress, err := poll(ctx)
		cancel()
		switch {
		case err == nil && progress == "":
			return nil
		case inv.Ctx.Err() != nil:
			_, _ = fmt.Fprintf(inv.Stderr, "Interrupted. %s.\n", resume)
			return inv.Ctx.Err()
		case err == nil:
			answered = time.Now()
		case errors.Is(err, ErrCanceled), errors.Is(err, client.ErrNotFound), errors.Is(err, client.ErrUnauthorized):
			return err
		case time.Since(answered) > outageLimit:
			return fmt.Errorf("no progress report for %v: %w. %s", outageLimit, err, resume)
		default:
			progress = "Progress unavailable: " + err.Error()
		}
		if f.Limit > 0 && time.Since(start) >= f.Limit {
			return fmt.Errorf("not finished after %v (%s). %s", f.Limit, progress, resume)
		}
		if progress != shown && time.Since(shownAt) >= WatchEvery && !inv.Out.Quiet {
			_, _ = fmt.Fprintln(inv.Stderr, output.Escape(progress))
			shown, shownAt = progress, time.Now()
		}
		select {
		case <-inv.Ctx.Done():
		case <-tick.C:
		}
	}
}

// NewProgressLine returns a function that prints at most one line per second, so a short run prints none. Any goroutine may call it.
func (inv *Invocation) NewProgressLine() func(format string, args ...any) {
	var mu sync.Mutex
	shown := time.Now()
	return func(format string, args ...any) {
		mu.Lock()
		defer mu.Unlock()
		if !inv.Out.Quiet && time.Since(shown) >= WatchEvery {
			shown = time.Now()
			_, _ = fmt.Fprintf(inv.Stderr, format+"\n", args...)
		}
	}
}
