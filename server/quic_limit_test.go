package server

import (
	"strings"
	"testing"
)

func TestCappedQUICStreamsAreReported(t *testing.T) {
	t.Parallel()
	for streams, want := range map[int64]bool{256: false, 257: true} {
		s, log := startWith(t, t.TempDir(), func(c *Config) {
			c.QUIC.Enabled, c.QUIC.Address, c.QUIC.MaxStreams = true, "127.0.0.1:0", streams
		})
		stop(t, s)
		if got := strings.Contains(log.String(), "quic.max_concurrent_bidi_streams is capped"); got != want {
			t.Errorf("%d streams: warned = %v, want %v", streams, got, want)
		}
	}
}
