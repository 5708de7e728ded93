//go:build unix

package cli

import (
	"os/exec"
	"syscall"
)

// runInProcessGroup runs a command in its own process group, so that canceling it also stops a script's children, and a terminal's Ctrl-C
// reaches only this process.
func runInProcessGroup(cmd *exec.Cmd) error {
	canceled := false
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error {
		canceled = true
		return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM)
	}
	err := cmd.Run()
	if canceled {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // fails if no child is left
	}
	return err
}
