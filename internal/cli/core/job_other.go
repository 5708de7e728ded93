//go:build !unix

package core

import "os"

// startedAsJob is false where a typed command cannot be distinguished from a line of a script, because a prompt would block the script.
func startedAsJob(*os.File) bool { return false }
