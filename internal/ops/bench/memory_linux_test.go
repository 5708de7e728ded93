package bench

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// Whoever touches more than a container may have is killed.
func TestFreeMemory(t *testing.T) {
	for name, c := range map[string]struct {
		file, limit string
		want        uint64
	}{
		"no container":          {"sys/fs/cgroup/other", "1", 8 << 20},
		"without a limit":       {"sys/fs/cgroup/memory.max", "max\n", 8 << 20},
		"with a limit":          {"sys/fs/cgroup/memory.max", "1048576\n", 1 << 20},
		"version 1, no limit":   {"sys/fs/cgroup/memory/memory.limit_in_bytes", "9223372036854771712\n", 8 << 20},
		"version 1, with limit": {"sys/fs/cgroup/memory/memory.limit_in_bytes", "1048576\n", 1 << 20},
	} {
		t.Run(name, func(t *testing.T) {
			root := t.TempDir()
			for file, text := range map[string]string{"proc/meminfo": "MemTotal:  99999 kB\nMemFree:  8192 kB\n", c.file: c.limit} {
				path := filepath.Join(root, file)
				if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
					t.Fatal(err)
				}
			}
			if got := freeMemory(root); got != c.want {
				t.Errorf("%d bytes, want %d", got, c.want)
			}
		})
	}
}

func TestTouchMemoryStops(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := TouchMemory(ctx, nil); !errors.Is(err, context.Canceled) {
		t.Errorf("told to stop: %v", err)
	}
}
