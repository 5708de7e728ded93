package vfs

import (
	"syscall"
	_ "unsafe" // for go:linkname
)

// A goroutine keeps its processor during a system call, until the runtime's monitor has seen that call twice. On a busy node the monitor
// looks only every 10 ms, so with one processor nothing would run during a flush, not even another flush. The runtime has a variant for
// calls that are known to block, and promises to keep these two functions for the programs that use them.

//go:linkname entersyscallblock runtime.entersyscallblock
func entersyscallblock()

//go:linkname exitsyscall runtime.exitsyscall
func exitsyscall()

// fdatasync lets other goroutines use the caller's processor meanwhile.
func fdatasync(fd int) error {
	errno := blockingSyscall(syscall.SYS_FDATASYNC, uintptr(fd))
	if errno != 0 {
		return errno
	}
	return nil
}

// blockingSyscall must neither grow its stack nor call the race detector while it has no processor.
//
//go:nosplit
//go:norace
func blockingSyscall(trap, arg uintptr) syscall.Errno {
	entersyscallblock()
	_, _, errno := syscall.RawSyscall6(trap, arg, 0, 0, 0, 0, 0)
	exitsyscall()
	return errno
}
