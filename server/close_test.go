package server_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
)

// A node that must leave its cluster closes itself, and its owner closes it too. If the second call waited for a mutex, virtual time would
// stop, and this test would never end.
func TestSecondCloseWaitsForTheFirst(t *testing.T) {
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		var closing, flushed atomic.Bool
		flushing := make(chan struct{})
		f.Fault = func(op vfs.Op) error {
			if op.Kind == vfs.OpSync && closing.Swap(false) {
				close(flushing)
				time.Sleep(100 * time.Millisecond)
				flushed.Store(true)
			}
			return nil
		}
		f.Start(1, fleet.Standalone)
		s, firstResult := f.Running[1], make(chan error)
		closing.Store(true)
		go func() { firstResult <- s.Close(context.Background()) }()
		<-flushing
		if err := s.Close(context.Background()); err != nil || !flushed.Load() {
			t.Errorf("the second Close returned %v; the first had flushed its files: %t", err, flushed.Load())
		}
		if err := <-firstResult; err != nil {
			t.Error(err)
		}
	})
}
