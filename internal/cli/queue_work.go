package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"sync"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/cli/output"
)

const (
	// exitReject is the exit status with which a command rejects its message: EX_DATAERR of sysexits.h.
	exitReject = 65
	// commandGrace is the time between asking a command to stop and killing it.
	commandGrace = 10 * time.Second
	// maxCommands limits --concurrency.
	maxCommands = 1024
	// maxKeyVariable is the size of the longest key that is passed in the environment.
	maxKeyVariable = 16 << 10
)

var errCannotStart = errors.New("cannot start the command")

type queueWorkCmd struct {
	queueArgs   `embed:""`
	Command     []string      `arg:"" optional:"" sep:"none" name:"command" help:"The program and its arguments, after --."`
	Concurrency int           `name:"concurrency" short:"c" default:"1" placeholder:"N" help:"Run up to N commands at once (${default})."`
	Count       uint64        `name:"count" short:"n" placeholder:"N" help:"Exit after N deliveries. Default: run until interrupted."`
	Limit       time.Duration `name:"command-timeout" placeholder:"DURATION" help:"Fail a command after this long. Default: no limit."`
}

// Help describes the interface of the command.
func (*queueWorkCmd) Help() string {
	return `The command gets the message on standard input, and the variables MESSAGE_KEY, MESSAGE_PARTITION, MESSAGE_OFFSET and
MESSAGE_DELIVERIES. Exit status 0 accepts the message, 65 rejects it, and any other has it delivered again after the queue's backoff.
A message that is rejected or reaches the delivery limit goes to the dead-letter topic. Without one it is skipped.

The lock is renewed while the command runs. If the lock is lost or the worker is interrupted, the command gets SIGTERM, and 10 s later
SIGKILL. An interrupted delivery does not count as failed.`
}

// Run works until it is interrupted or has reached the count.
func (c *queueWorkCmd) Run(inv *invocation) error {
	switch {
	case len(c.Command) == 0:
		return badUsage("specify a command after --, as in: whippet queue work shop orders billing -- ./bill.sh")
	case c.Concurrency < 1 || c.Concurrency > maxCommands:
		return badUsage("--concurrency must be from 1 to %d", maxCommands)
	}
	if _, err := exec.LookPath(c.Command[0]); err != nil {
		const advice = "Put -- before the command. It runs without a shell; to use one: -- sh -c '...'"
		return &advisedError{fmt.Sprintf("%v: %v", errCannotStart, err), advice}
	}
	ctx, stop := context.WithCancelCause(inv.ctx)
	defer stop(nil)
	writing := new(sync.Mutex)
	r := &commandRunner{flags: c, stop: stop, stdout: sharedWriter(inv.Stdout, writing), stderr: sharedWriter(inv.Stderr, writing)}
	return c.withClient(inv, "work on", func(_ *client.Client, stream, topic string) error {
		q, err := openQueue(inv, stream, topic, c.Name, client.WithConcurrency(c.Concurrency), client.WithErrorHandler(r.warn))
		if err == nil {
			err = q.Work(ctx, r.handle)
		}
		if cause := context.Cause(ctx); errors.Is(cause, errCannotStart) {
			return cause
		}
		return err
	})
}

// commandRunner is the handler of "queue work".
type commandRunner struct {
	flags             *queueWorkCmd
	stop              context.CancelCauseFunc
	stdout, stderr    io.Writer
	started, finished atomic.Uint64
}

func (r *commandRunner) warn(err error) {
	_, _ = fmt.Fprintf(r.stderr, "Warning: %s\n", output.Escape(err.Error()))
}

func (r *commandRunner) handle(ctx context.Context, d client.Delivery) error {
	if r.flags.Count > 0 && r.started.Add(1) > r.flags.Count {
		<-ctx.Done() // the message is returned when the worker stops
		return ctx.Err()
	}
	err := r.runCommand(ctx, &d)
	switch exit, exited := errors.AsType[*exec.ExitError](err); {
	case err == nil, ctx.Err() != nil:
	case errors.Is(err, errCannotStart): // no message is to blame
		r.stop(err)
	case exited && exit.ExitCode() == exitReject:
		r.warn(fmt.Errorf("offset %d of partition %d was rejected: %w", d.Offset, d.Partition, err))
		err = client.Reject(err)
	default:
		r.warn(fmt.Errorf("delivery %d of offset %d of partition %d failed: %w", d.Deliveries, d.Offset, d.Partition, err))
		err = client.RetryAfter(0, err) // unlike a plain error, this counts even if the worker stops now
	}
	if r.finished.Add(1) == r.flags.Count {
		r.stop(nil)
	}
	return err
}

func (r *commandRunner) runCommand(ctx context.Context, d *client.Delivery) error {
	if limit := r.flags.Limit; limit > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, limit, fmt.Errorf("the command timed out after %v", limit))
		defer cancel()
	}
	record := d.Record()
	if len(record.Key) > maxKeyVariable || bytes.IndexByte(record.Key, 0) >= 0 {
		record.Key = nil
	}
	cmd := exec.CommandContext(ctx, r.flags.Command[0], r.flags.Command[1:]...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr, cmd.WaitDelay = bytes.NewReader(record.Value), r.stdout, r.stderr, commandGrace
	cmd.Env = append(os.Environ(), "MESSAGE_KEY="+string(record.Key), fmt.Sprint("MESSAGE_PARTITION=", d.Partition),
		fmt.Sprint("MESSAGE_OFFSET=", d.Offset), fmt.Sprint("MESSAGE_DELIVERIES=", d.Deliveries))
	switch err := runInProcessGroup(cmd); {
	case cmd.ProcessState != nil && cmd.ProcessState.Success(): // even if it was asked to stop
		return nil
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case cmd.Process == nil:
		return fmt.Errorf("%w: %w", errCannotStart, err)
	default:
		return err
	}
}

// sharedWriter makes w safe for concurrent commands. A file is returned as it is, so that they inherit it.
func sharedWriter(w io.Writer, mu *sync.Mutex) io.Writer {
	if _, isFile := w.(*os.File); isFile {
		return w
	}
	return mutexWriter{w, mu}
}

type mutexWriter struct {
	w  io.Writer
	mu *sync.Mutex
}

func (m mutexWriter) Write(b []byte) (int, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.w.Write(b)
}
