package socket

import (
	"testing"
	"time"
)

func TestDistantPeersAndLargeNodesKeepATunedBuffer(t *testing.T) {
	if !needsFixedBuffer(128<<10, 100*time.Microsecond) {
		t.Error("a near peer of a small node has no limit")
	}
	if needsFixedBuffer(128<<10, 20*time.Millisecond) || needsFixedBuffer(1<<20, 100*time.Microsecond) {
		t.Error("a fixed buffer would slow the connection")
	}
}
