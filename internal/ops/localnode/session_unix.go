//go:build unix

package localnode

import "syscall"

// ownSession keeps a node running when the terminal that started it is closed.
func ownSession() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setsid: true} }
