package cli

import (
	"sync"

	"github.com/whippetmq/whippet/client"
)

// compressionFlag is embedded in the commands that send messages.
type compressionFlag struct {
	Compression client.Compression `name:"compression" default:"none" placeholder:"CODEC" help:"Compress batches: none, zstd or lz4 (${default}). Every client can still read the messages."`
}

// connect is [invocation.connect] for a client that compresses.
func (f compressionFlag) connect(inv *invocation) (*client.Client, error) {
	return inv.connect(client.WithCompression(f.Compression), client.WithHooks(&compressionWarning{inv: inv}))
}

// compressionWarning is a client hook that warns once if the server does not accept compressed batches.
type compressionWarning struct {
	inv  *invocation
	once sync.Once
}

// OnCompression checks the result of a batch.
func (w *compressionWarning) OnCompression(result string, _, _ int) {
	if result == "unsupported" {
		w.once.Do(func() {
			w.inv.warn("the server or transport does not support --compression; messages are sent uncompressed")
		})
	}
}
