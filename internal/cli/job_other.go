//go:build !unix

package cli

// startedAsJob is false where a typed command cannot be distinguished from a line of a script, because a prompt would block the script.
func startedAsJob() bool { return false }
