//go:build !unix

package cli

import "os/exec"

// runInProcessGroup runs a command. Without process groups, canceling it kills only its own process.
func runInProcessGroup(cmd *exec.Cmd) error { return cmd.Run() }
