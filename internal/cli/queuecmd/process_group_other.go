//go:build !unix

package queuecmd

import "os/exec"

// runInProcessGroup runs a command. Without process groups, canceling it kills only its own process, and it can outlive this one.
func runInProcessGroup(cmd *exec.Cmd) (end commandEnd, err error) {
	const controlCExit = 0xC000013A // Windows' STATUS_CONTROL_C_EXIT
	cmd.Cancel = func() error {
		end.canceled = true
		return cmd.Process.Kill()
	}
	err = cmd.Run()
	end.signaled = uint32(cmd.ProcessState.ExitCode()) == controlCExit
	return end, err
}
