//go:build unix

package cli

import (
	"os"

	"golang.org/x/sys/unix"
)

// startedAsJob distinguishes a typed command from a line of a script that inherited the terminal. An interactive shell makes each command
// the leader of a new process group, whereas the commands of a script stay in the script's group.
func startedAsJob() bool {
	group, err := unix.Getpgid(0)
	return err == nil && group == os.Getpid()
}
