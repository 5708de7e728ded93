package segment

import (
	"math/rand/v2"
	"testing"

	"github.com/whippetmq/whippet/internal/base/vfs"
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
		if run.owner.l != stays && run.owner.l != nil {
			t.Fatal("a closed log is still queued")
		}
	}
	if live := stays.cacheOwner.runs; len(c.runs)-c.head > 2*live {
		t.Errorf("%d runs are queued, of which %d are live", len(c.runs)-c.head, live)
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

// Closing a log must not search the queue: a shutdown would take quadratic time. Only a search changes the queue's length.
func TestClosingAllLogsVisitsTheQueueFewTimes(t *testing.T) {
	c, logs := NewCache(1<<20), make([]Log, 2000)
	for index := range uint64(3) {
		for i := range logs {
			c.release(&logs[i], index+1)
		}
	}
	queued, visited := len(c.runs), 0
	for i := range logs {
		before := len(c.runs)
		if c.forget(&logs[i]); len(c.runs) != before {
			visited += before
		}
	}
	if visited > 2*queued || len(c.runs) != 0 {
		t.Errorf("%d visits of %d runs, %d left", visited, queued, len(c.runs))
	}
}

func TestEvictionSkipsClosedLogs(t *testing.T) {
	c, logs := NewCache(0), make([]Log, 3)
	for i := range logs {
		logs[i].o.Cache = c
		c.release(&logs[i], 1)
	}
	c.forget(&logs[1])
	c.used.Store(1)
	if c.reclaim(); len(c.runs) != 0 || c.dead != 0 || logs[0].cacheOwner.runs != 0 {
		t.Errorf("%d runs left, %d counted as dead", len(c.runs), c.dead)
	}
}
