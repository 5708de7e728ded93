// Package carrier adapts WebSocket and QUIC, which carry the protocol's frames in units of their own, to a byte stream of consecutive
// frames like a TCP connection. Clients and nodes share it, so that all other code is independent of the transport.
//
// Iggy's clients determine the mapping: a frame is one binary message, or one bidirectional stream that its sender finishes.
//
// Writes need not be aligned with frames, but the first one must start a frame.
package carrier

import (
	"math"

	"github.com/whippetmq/whippet/wire"
)

// splitter finds where frames end in a stream of bytes.
type splitter struct {
	head [52]byte // up to the size
	have int      // of head
	left int      // bytes of the frame behind head
}

// next tells how many bytes of p belong to the frame, and whether it ends with them.
func (s *splitter) next(p []byte) (n int, end bool) {
	if s.left == 0 {
		n = copy(s.head[s.have:], p)
		if s.have += n; s.have < len(s.head) {
			return n, false
		}
		s.have = 0
		s.left = math.MaxInt // not a frame, so the reader will close the connection
		if size, err := wire.FrameSize(s.head[:]); err == nil {
			s.left = int(size) - len(s.head)
		}
	}
	more := min(len(p)-n, s.left)
	s.left -= more
	return n + more, s.left == 0
}

// inside reports whether a frame has begun and not ended.
func (s *splitter) inside() bool { return s.have > 0 || s.left > 0 }
