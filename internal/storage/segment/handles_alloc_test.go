package segment

import (
	"testing"

	"github.com/whippetmq/whippet/internal/testkit/testalloc"
)

func TestReuseOfAnIdleHandleDoesNotAllocate(t *testing.T) {
	h, s := NewHandles(1, 0), new(seg)
	h.release(h.add(s, nil))
	if n := testalloc.PerRun(t, 100, func() { h.release(h.lookup(s)) }); n > 0 {
		t.Errorf("%v allocations per use", n)
	}
}
