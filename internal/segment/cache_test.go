package segment

import (
	"math/rand/v2"
	"testing"

	"github.com/whippetmq/whippet/internal/vfs"
)

// A cache keeps nothing of logs that were closed, however many there were, and everything of the others.
func TestCacheForgetsClosedLogs(t *testing.T) {
	c, h := NewCache(1<<20), NewHandles(8, 1<<20)
	rng := rand.New(rand.NewPCG(1, 1))
	open := func() *Log {
		l, _, err := List(vfs.NewMem(1), testDir).Open(Options{Group: testGroup, Cache: c, Handles: h}, 0)
		if err != nil {
			t.Fatal(err)
		}
		return l
	}
	write := func(l *Log) {
		putIn(t, l, nextBatches(l, rng, 1, 1, 1, 100)...)
		l.Applied(l.LastIndex())
	}
	stays := open()
	for range 100 {
		l := open()
		for range 3 {
			write(l)
			write(stays)
		}
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
	}
	for _, run := range c.runs[c.head:] {
		if run.l != stays {
			t.Fatal("a closed log is still queued")
		}
	}
	if len(c.runs) == 0 || c.runs[len(c.runs)-1].index != stays.LastIndex() {
		t.Error("the open log is not queued any more")
	}
	if err := stays.Close(); err != nil {
		t.Fatal(err)
	}
	if left := c.Stats().Bytes; left != 0 || len(c.runs) != 0 {
		t.Errorf("%d bytes left, %d times queued", left, len(c.runs))
	}
}
