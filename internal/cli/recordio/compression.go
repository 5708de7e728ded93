package recordio

import (
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/internal/cli/core"
)

// CompressionFlag is embedded in the commands that send messages.
type CompressionFlag struct {
	Compression client.Compression `name:"compression" default:"none" placeholder:"CODEC" help:"Compress batches: none, zstd or lz4 (${default}). Every client can still read the records."`
}

// Connect is [invocation.connect] for a client that compresses.
func (f CompressionFlag) Connect(inv *core.Invocation) (*client.Client, *CompressionStats, error) {
	stats := &CompressionStats{inv: inv}
	conn, err := inv.Connect(client.WithCompression(f.Compression), client.WithHooks(stats))
	return conn, stats, err
}

// CompressionStats is a client hook that adds up the sizes of batches, and warns once if the server does not accept compressed ones.
type CompressionStats struct {
	inv         *core.Invocation
	warned      sync.Once
	plain, sent atomic.Uint64
}

// OnCompression records the result of a batch.
func (s *CompressionStats) OnCompression(result string, plainBytes, sentBytes int) {
	if result == "unsupported" {
		s.warned.Do(func() {
			s.inv.Warn("the server or transport does not support --compression; messages are sent uncompressed")
		})
		return
	}
	s.plain.Add(uint64(plainBytes))
	s.sent.Add(uint64(sentBytes))
}

// Summary returns a suffix for the result line, which is empty if compression was not tried.
func (s *CompressionStats) Summary() string {
	switch plain, sent := s.plain.Load(), s.sent.Load(); {
	case plain == 0:
		return ""
	case sent < plain:
		return fmt.Sprintf(" (compressed from %s to %s)", units.Size(plain), units.Size(sent))
	}
	return " (sent uncompressed: compression saved too little)"
}
