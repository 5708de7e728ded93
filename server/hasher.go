package server

import (
	"runtime/debug"

	"github.com/whippetmq/whippet/internal/auth/credential"
)

// cheapHashes is empty in a release. Tests of real processes set it with the linker's -X flag, to the effect of [credential.Config.Cheap].
var cheapHashes string

// hasher is the node's password hasher.
type hasher struct {
	*credential.Hasher

	cheap bool
}

func newHasher(c credential.Config) hasher {
	c.Cheap = c.Cheap || cheapHashes != ""
	return hasher{credential.NewHasher(c), c.Cheap}
}

// releaseMemory returns the 19 MiB of a hash to the operating system. That takes a full garbage collection, which a cheap hash is not
// worth: tests run many nodes in one process.
func (h hasher) releaseMemory() {
	if !h.cheap {
		debug.FreeOSMemory()
	}
}
