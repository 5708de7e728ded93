package server

import (
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

// Correcting the owner or the mode of a file changes neither its time nor its size.
func TestFailedReloadIsRetried(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		var failure error
		var log strings.Builder
		file, loads := filepath.Join(t.TempDir(), "key"), 0
		r, err := newReloader(slog.New(slog.NewTextHandler(&log, nil)), "tls", func() (int, error) { loads++; return loads, failure }, file)
		if err == nil {
			err = os.WriteFile(file, []byte("renewed"), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
		for i, step := range []struct {
			pause        time.Duration
			failure      error
			value, loads int
		}{{0, fs.ErrPermission, 1, 2}, {0, nil, 1, 2}, {time.Second, fs.ErrPermission, 1, 3}, {time.Second, nil, 4, 4}, {time.Hour, nil, 4, 4}} {
			time.Sleep(step.pause)
			failure = step.failure
			if got := r.current(); got != step.value || loads != step.loads {
				t.Errorf("step %d: value %d after %d loads, want %+v", i, got, loads, step)
			}
		}
		if strings.Count(log.String(), "cannot reload") != 1 {
			t.Errorf("want one warning:\n%s", &log)
		}
	})
}
