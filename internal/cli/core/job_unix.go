//go:build unix

package core

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// launchers are programs that run exactly the command that is typed after them.
var launchers = []string{"go", "sudo", "doas"}

// startedAsJob distinguishes a typed command from a line of a script that inherited the terminal. An interactive shell makes each command
// the leader of a new foreground process group, whereas the commands of a script stay in the script's group. A background group must not
// read the terminal: that would suspend it.
func startedAsJob(terminal *os.File) bool {
	group, err := unix.Getpgid(0)
	if err != nil || group != foregroundGroup(terminal) {
		return false
	}
	return group == os.Getpid() || group == os.Getppid() && isLauncher(group)
}

// foregroundGroup returns the foreground process group of the controlling terminal, or -1 for another terminal.
func foregroundGroup(terminal *os.File) int {
	group, err := unix.IoctlGetInt(int(terminal.Fd()), unix.TIOCGPGRP)
	if err != nil {
		return -1
	}
	return group
}

// isLauncher is always false on systems without Linux's /proc.
func isLauncher(pid int) bool {
	name, err := os.ReadFile(fmt.Sprintf("/proc/%d/comm", pid))
	return err == nil && slices.Contains(launchers, strings.TrimSpace(string(name)))
}
