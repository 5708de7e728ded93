package server_test

import (
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
)

func TestCappedQUICStreamsAreReported(t *testing.T) {
	t.Parallel()
	for streams, want := range map[int64]bool{256: false, 257: true} {
		s, log := fleet.StartWith(t, t.TempDir(), func(c *server.Config) {
			c.QUIC.Enabled, c.QUIC.Address, c.QUIC.MaxStreams = true, "127.0.0.1:0", streams
		})
		fleet.Stop(t, s)
		if got := strings.Contains(log.String(), "quic.max_concurrent_bidi_streams is capped"); got != want {
			t.Errorf("%d streams: warned = %v, want %v", streams, got, want)
		}
	}
}
