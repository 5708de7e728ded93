//go:build unix

package queuecmd

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"syscall"

	"github.com/whippetmq/whippet/internal/cli/core"
)

// runInProcessGroup runs a command that has a Stdin in its own process group, so that canceling it also stops a script's children, and a
// terminal's Ctrl-C reaches only this process. If this process dies, the group is killed.
func runInProcessGroup(cmd *exec.Cmd) (end commandEnd, err error) {
	runtime.LockOSThread() // the parent-death signal is sent when the thread ends
	defer runtime.UnlockOSThread()
	cmd.SysProcAttr = commandAttributes()
	cmd.Cancel = func() error {
		end.canceled = true
		return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM)
	}
	guard := startGroupGuard()
	guarded := make(chan struct{})
	cmd.Stdin = gatedReader{cmd.Stdin, guarded} // so that no child can have the message before the guard knows its group
	if err = cmd.Start(); err == nil {
		guard.watch(cmd.Process.Pid)
		close(guarded)
		err = cmd.Wait()
	}
	if end.canceled {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // fails if no child is left
	}
	end.signaled = guard.dismiss() || endedByStopSignal(cmd.ProcessState)
	return end, err
}

// gatedReader reads nothing until a channel is closed.
type gatedReader struct {
	r    io.Reader
	gate <-chan struct{}
}

func (g gatedReader) Read(b []byte) (int, error) {
	<-g.gate
	return g.r.Read(b)
}

// endedByStopSignal also knows the exit status with which shells and runtimes report a signal.
func endedByStopSignal(state *os.ProcessState) bool {
	if state == nil {
		return false
	}
	cause := syscall.Signal(state.ExitCode() - 128)
	if status, ok := state.Sys().(syscall.WaitStatus); ok && status.Signaled() {
		cause = status.Signal()
	}
	return slices.Contains(core.StopSignals, os.Signal(cause))
}

// groupGuard is a shell that kills a process group if its input ends early, as it does when this process dies. It also detects a
// supervisor that signals all processes of the service, which a command can hide by exiting with status 0. A nil guard does nothing.
type groupGuard struct {
	shell *exec.Cmd
	input io.WriteCloser
}

// startGroupGuard returns nil if no shell can be started, as in a minimal container. That ends with its worker anyway.
func startGroupGuard() *groupGuard {
	shell := exec.Command("/bin/sh", "-c", `read group && [ "$group" ] && ! read dismissal && kill -KILL "-$group"`)
	shell.Env, shell.SysProcAttr = []string{}, &syscall.SysProcAttr{Setpgid: true} // it must survive a kill of this process's group
	input, err := shell.StdinPipe()
	if err != nil || shell.Start() != nil {
		return nil
	}
	return &groupGuard{shell, input}
}

func (g *groupGuard) watch(group int) {
	if g != nil {
		_, _ = fmt.Fprintln(g.input, group) // fails if a signal has ended the shell
	}
}

// dismiss ends the guard, and reports whether a stop signal had ended it before.
func (g *groupGuard) dismiss() (signaled bool) {
	if g == nil {
		return false
	}
	_, _ = fmt.Fprintln(g.input)
	_ = g.shell.Wait() // the outcome is in its state
	return endedByStopSignal(g.shell.ProcessState)
}
