package broker

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/wire"
)

// watchedContext counts the functions that wait for its end.
type watchedContext struct {
	context.Context

	watchers atomic.Int32
}

func (*watchedContext) Value(any) any { return nil } // hides the parent, so that package context calls AfterFunc

func (c *watchedContext) AfterFunc(f func()) func() bool {
	c.watchers.Add(1)
	stop := context.AfterFunc(c.Context, f)
	return func() bool {
		c.watchers.Add(-1)
		return stop()
	}
}

// A QUIC stream may carry any number of fetches, and must not keep the finished ones in memory.
func TestFetchWatchesItsStreamOnlyWhileItRuns(t *testing.T) {
	virtualtime.Prefer(t, testFetchWatchesItsStreamOnlyWhileItRuns)
}

func testFetchWatchesItsStreamOnlyWhileItRuns(t *testing.T) {
	p := newRig(t).connect()
	p.login()
	q := fetchOf(wire.FromOffset(0), 0)
	q.Stream, q.Topic = p.topicOf(0) // empty, so that the fetch waits
	parent, stopStream := context.WithCancel(t.Context())
	stream := &watchedContext{Context: parent}
	for i, end := range []func(){func() { p.cancelFetch(7) }, stopStream} {
		f := &pendingFetch{done: make(commitResult, 1)}
		request := FetchRequest{Fetch: q, Number: 7, AnyIncarnation: true, Ctx: stream}
		if _, err := p.r.b.fetches.Start(p.conn, request, &f.out, f.done); err != nil {
			t.Fatal(err)
		}
		end()
		if got := f.result(); got != "canceled" || i == 0 && stream.watchers.Load() != 0 {
			t.Errorf("fetch %d: %s, %d watchers left", i, got, stream.watchers.Load())
		}
	}
}
