//go:build unix && !linux

package cli

import "syscall"

func commandAttributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }
