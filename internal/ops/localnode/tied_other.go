//go:build !linux

package localnode

import "syscall"

// tied is nothing here: a node whose starter is killed goes on.
func tied() *syscall.SysProcAttr { return nil }
