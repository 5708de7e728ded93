package localnode

import "syscall"

// ownSession is nothing: the server refuses to run on Windows, and says so.
func ownSession() *syscall.SysProcAttr { return nil }
