package iggysdk

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"testing"
	"time"

	"github.com/whippetmq/whippet/test/e2e/harness"
)

// application is a running producer or consumer.
type application struct {
	input io.WriteCloser
	ready chan struct{} // closed when it has connected
	ended chan struct{} // closed when it has exited, and all its output has been handled
	err   error         // set before ended is closed
}

// startApplication starts a program, and passes each line after "ready" to onLine. When the program exits, it calls onExit with an error.
func startApplication(t *testing.T, command, args []string, onLine func(string), onExit func(error)) *application {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), command[0], slices.Concat(command[1:], args)...)
	cmd.Stderr = t.Output()
	input, err := cmd.StdinPipe()
	check(t, err)
	output, err := cmd.StdoutPipe()
	check(t, err)
	check(t, cmd.Start())
	a := &application{input: input, ready: make(chan struct{}), ended: make(chan struct{})}
	go func() {
		defer close(a.ended)
		for lines := bufio.NewScanner(output); lines.Scan(); {
			if lines.Text() == "ready" {
				close(a.ready)
				continue
			}
			onLine(lines.Text())
		}
		a.err = cmd.Wait()
		onExit(fmt.Errorf("application %v ended: %s", args, cmd.ProcessState))
	}()
	t.Cleanup(func() { <-a.ended }) // the test's context has killed it
	select {
	case <-a.ready:
	case <-a.ended:
		t.Fatalf("application %v ended before it was ready: %v", args, a.err)
	case <-time.After(harness.Patience):
		t.Fatalf("application %v is not ready after %v", args, harness.Patience)
	}
	return a
}

// stop closes the program's input, and returns the result of its graceful shutdown.
func (a *application) stop(ctx context.Context) error {
	if err := a.input.Close(); err != nil {
		return err
	}
	select {
	case <-a.ended:
		return a.err
	case <-ctx.Done():
		return fmt.Errorf("an application did not shut down: %w", ctx.Err())
	}
}
