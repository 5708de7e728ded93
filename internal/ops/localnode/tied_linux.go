package localnode

import "syscall"

// tied has a node killed when its starter dies: a test that is killed must not leave nodes behind.
func tied() *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} }
