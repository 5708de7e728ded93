package queuecmd

import "syscall"

// commandAttributes has the kernel kill a command with its worker, even without a groupGuard. That does not reach the command's children.
func commandAttributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}
