package vfs

import (
	"errors"
	"syscall"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

func TestFlushWatch(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		result := make(chan error)
		w := WatchFlushes(NewFaulty(NewMem(1), func(op Op) error {
			if op.Kind == OpSync || op.Kind == OpSyncDir || op.Kind == OpSyncVolume {
				return <-result
			}
			return nil
		}))
		created, createErr := w.Create("/a")
		opened, openErr := w.OpenFile("/a", syscall.O_RDWR)
		volume, volumeErr := w.OpenVolume("/")
		if err := errors.Join(createErr, openErr, volumeErr); err != nil {
			t.Fatal(err)
		}
		for name, flush := range map[string]func() error{
			"Sync": created.Sync, "Datasync": opened.Datasync, "volume": volume.Sync, "SyncDir": func() error { return w.SyncDir("/") },
		} {
			done := make(chan error)
			go func() { done <- flush() }()
			time.Sleep(time.Minute)
			if got := w.Longest(); got != time.Minute {
				t.Errorf("%s has hung for a minute: got %v", name, got)
			}
			result <- syscall.EIO
			if err := <-done; !errors.Is(err, syscall.EIO) || w.Longest() != 0 {
				t.Errorf("%s has failed: got %v, %v", name, err, w.Longest())
			}
		}
	})
}
