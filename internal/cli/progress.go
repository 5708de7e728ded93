package cli

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/cli/output"
)

// errCanceled means that another user stopped the operation that a command waits for.
var errCanceled = errors.New("canceled")

const (
	progressPoll = 250 * time.Millisecond
	// outageLimit is how long a command keeps waiting while it cannot read the progress.
	outageLimit = 2 * time.Minute
)

// waitFlags are the flags of a command that starts a long operation in the cluster and waits for it.
type waitFlags struct {
	NoWait bool          `name:"no-wait" help:"Return as soon as it has started."`
	Limit  time.Duration `name:"limit" placeholder:"DURATION" help:"Stop waiting and fail after this long; the operation continues. Default: no limit."`
}

func (f waitFlags) check() error {
	switch {
	case f.Limit < 0:
		return badUsage("--limit must not be negative")
	case f.Limit > 0 && f.NoWait:
		return badUsage("--limit and --no-wait are mutually exclusive")
	}
	return nil
}

// await calls poll until that returns no progress line, and prints the lines that differ, at most one per second. It retries after
// errors that a failover can cause. resume tells the user what happens if the command ends early.
func (f waitFlags) await(inv *invocation, resume string, poll func(context.Context) (progress string, err error)) error {
	tick := time.NewTicker(progressPoll)
	defer tick.Stop()
	var shown string
	var shownAt time.Time
	for start, answered := time.Now(), time.Now(); ; {
		ctx, cancel := context.WithTimeout(inv.ctx, statusLimit)
		progress, err := poll(ctx)
		cancel()
		switch {
		case err == nil && progress == "":
			return nil
		case inv.ctx.Err() != nil:
			_, _ = fmt.Fprintf(inv.Stderr, "Interrupted. %s.\n", resume)
			return inv.ctx.Err()
		case err == nil:
			answered = time.Now()
		case errors.Is(err, errCanceled), errors.Is(err, client.ErrNotFound), errors.Is(err, client.ErrUnauthorized):
			return err
		case time.Since(answered) > outageLimit:
			return fmt.Errorf("no progress report for %v: %w. %s", outageLimit, err, resume)
		default:
			progress = "Progress unavailable: " + err.Error()
		}
		if f.Limit > 0 && time.Since(start) >= f.Limit {
			return fmt.Errorf("not finished after %v (%s). %s", f.Limit, progress, resume)
		}
		if progress != shown && time.Since(shownAt) >= watchEvery && !inv.out.Quiet {
			_, _ = fmt.Fprintln(inv.Stderr, output.Escape(progress))
			shown, shownAt = progress, time.Now()
		}
		select {
		case <-inv.ctx.Done():
		case <-tick.C:
		}
	}
}

// newProgressLine returns a function that prints at most one line per second, so a short run prints none. Any goroutine may call it.
func (inv *invocation) newProgressLine() func(format string, args ...any) {
	var mu sync.Mutex
	shown := time.Now()
	return func(format string, args ...any) {
		mu.Lock()
		defer mu.Unlock()
		if !inv.out.Quiet && time.Since(shown) >= watchEvery {
			shown = time.Now()
			_, _ = fmt.Fprintf(inv.Stderr, format+"\n", args...)
		}
	}
}
