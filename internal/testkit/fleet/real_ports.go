package server

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/node/machine"
)

// start runs a node on a free port with iggy/iggy as root.
func start(t testing.TB, change func(*Config), opts ...setupOption) *fleetNode {
	t.Helper()
	s, err := tryStart(t, change, opts...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { stop(t, s) })
	return s
}

// startIn runs a node on a directory; the test stops it itself, and starts it again.
func startIn(t testing.TB, dir string) *fleetNode {
	t.Helper()
	s, err := tryStart(t, func(c *Config) { c.Path = dir })
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func tryStart(t testing.TB, change func(*Config), opts ...setupOption) (*fleetNode, error) {
	t.Helper()
	cfg := DefaultConfig()
	cfg.Path = t.TempDir()
	cfg.TCP.Address = "127.0.0.1:0"
	cfg.Root.Default = true
	cfg.HTTP.Enabled, cfg.QUIC.Enabled, cfg.WebSocket.Enabled = false, false, false
	if change != nil {
		change(cfg)
	}
	log := slog.New(slog.DiscardHandler)
	if testing.Verbose() {
		log = slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelDebug}))
	}
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	return startOn(ctx, machine.Machine{FS: modestDisk{vfs.OS()}}, cfg, append([]setupOption{withLogger(log)}, opts...))
}

func stop(t testing.TB, s *fleetNode) {
	t.Helper()
	if err := s.Close(context.Background()); err != nil {
		t.Errorf("close: %v", err)
	}
}

// startWith runs a node whose root credentials are exactly those.
func startWith(t *testing.T, dir string, root func(*Config), opts ...setupOption) (*fleetNode, *logText) {
	t.Helper()
	log := new(logText)
	s, err := tryStart(t, func(c *Config) {
		c.Path, c.Root.Default = dir, false
		if root != nil {
			root(c)
		}
	}, append(opts, withLogger(slog.New(slog.NewTextHandler(log, nil))))...)
	if err != nil {
		t.Fatal(err)
	}
	return s, log
}
