package localnode

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"time"
)

// dumpLimit is how long a process that does not stop has to write where its goroutines are.
const dumpLimit = time.Second

// ErrExited reports an exit with status 0 of a process that should have kept running.
var ErrExited = errors.New("exit status 0")

// Program says which process to launch.
type Program struct {
	Executable string
	Args       []string
	Env        []string // all of its environment; nil = the caller's
	Dir        string   // its working directory; empty = the caller's
	Log        string   // the file to which its output is appended
	// Detached lets it outlive the caller and the terminal. Otherwise it gets the terminal's Ctrl-C too, and on Linux it is
	// killed when the caller dies.
	Detached bool
}

// Process is one life of a node. Its methods may be called concurrently. Those that send a signal fail with
// os.ErrProcessDone when it had ended before.
type Process struct {
	process *os.Process
	done    chan struct{} // closed behind err
	err     error
}

// Launch starts a process and does not wait until it is ready.
func Launch(program Program) (*Process, error) {
	log, err := os.OpenFile(program.Log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return nil, err
	}
	defer func() { _ = log.Close() }() // the process has its own

	cmd := exec.Command(program.Executable, program.Args...)
	cmd.Env, cmd.Dir = program.Env, program.Dir
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = tied()
	if program.Detached {
		cmd.SysProcAttr = ownSession()
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	p := &Process{process: cmd.Process, done: make(chan struct{})}
	go func() { // ends with the process
		p.err = cmd.Wait()
		close(p.done)
	}()
	return p, nil
}

// PID is the process id.
func (p *Process) PID() int { return p.process.Pid }

// Done is closed when the process has ended.
func (p *Process) Done() <-chan struct{} { return p.done }

// Wait waits for the process to exit, and returns nil for exit status 0.
func (p *Process) Wait() error {
	<-p.done
	return p.err
}

// WaitUnexpectedExit is Wait for a process that should have kept running, so every exit is an error; see ErrExited.
func (p *Process) WaitUnexpectedExit() error {
	if err := p.Wait(); err != nil {
		return err
	}
	return ErrExited
}

// Await calls ready once, which waits for a sign that the node is ready. If the process ends meanwhile, so does the context of ready, and
// the error is that of WaitUnexpectedExit.
func (p *Process) Await(ctx context.Context, ready func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	result := make(chan error, 1)
	go func() { result <- ready(ctx) }()
	select {
	case err := <-result:
		return err
	case <-p.done:
		cancel()
		<-result
		return p.WaitUnexpectedExit()
	}
}

// Signal sends a signal and does not wait for what comes of it.
func (p *Process) Signal(s syscall.Signal) error {
	if err := p.process.Signal(s); err != nil {
		return fmt.Errorf("signal process %d: %w", p.PID(), err)
	}
	return nil
}

// Kill ends the process at once (SIGKILL) and waits until it is gone.
func (p *Process) Kill() error {
	err := p.Signal(syscall.SIGKILL)
	if err == nil || errors.Is(err, os.ErrProcessDone) {
		<-p.done // the kernel does not keep it waiting
	}
	return err
}

// Stop sends SIGTERM and waits for the process to exit; Wait then returns its status. If the limit passes or the context is done first, the
// process dumps its goroutines to its log (SIGQUIT) and is killed, and Stop returns an error.
func (p *Process) Stop(ctx context.Context, limit time.Duration) error {
	if err := p.Signal(syscall.SIGTERM); err != nil {
		return err
	}
	var late error
	select {
	case <-p.done:
		return nil
	case <-time.After(limit):
		late = fmt.Errorf("process %d did not stop within %v and was killed", p.PID(), limit)
	case <-ctx.Done():
		late = fmt.Errorf("process %d did not stop in time and was killed: %w", p.PID(), context.Cause(ctx))
	}
	_ = p.Signal(syscall.SIGQUIT) // it may have ended just now
	select {
	case <-p.done:
	case <-time.After(dumpLimit):
		_ = p.Kill() // likewise
	}
	return late
}
