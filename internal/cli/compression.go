package cli

import (
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/units"
)

// compressionFlag is embedded in the commands that send messages.
type compressionFlag struct {
	Compression client.Compression `name:"compression" default:"none" placeholder:"CODEC" help:"Compress batches: none, zstd or lz4 (${default}). Every client can still read the records."`
}

// connect is [invocation.connect] for a client that compresses.
func (f compressionFlag) connect(inv *invocation) (*client.Client, *compressionStats, error) {
	stats := &compressionStats{inv: inv}
	conn, err := inv.connect(client.WithCompression(f.Compression), client.WithHooks(stats))
	return conn, stats, err
}

// compressionStats is a client hook that adds up the sizes of batches, and warns once if the server does not accept compressed ones.
type compressionStats struct {
	inv         *invocation
	warned      sync.Once
	plain, sent atomic.Uint64
}

// OnCompression records the result of a batch.
func (s *compressionStats) OnCompression(result string, plainBytes, sentBytes int) {
	if result == "unsupported" {
		s.warned.Do(func() {
			s.inv.warn("the server or transport does not support --compression; messages are sent uncompressed")
		})
		return
	}
	s.plain.Add(uint64(plainBytes))
	s.sent.Add(uint64(sentBytes))
}

// summary returns a suffix for the result line, which is empty if compression was not tried.
func (s *compressionStats) summary() string {
	switch plain, sent := s.plain.Load(), s.sent.Load(); {
	case plain == 0:
		return ""
	case sent < plain:
		return fmt.Sprintf(" (compressed from %s to %s)", units.Size(plain), units.Size(sent))
	}
	return " (sent uncompressed: compression saved too little)"
}
