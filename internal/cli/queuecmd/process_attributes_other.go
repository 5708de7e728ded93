//go:build unix && !linux

package queuecmd

import "syscall"

func commandAttributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }
