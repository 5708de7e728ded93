package fleet

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/node/machine"
	"github.com/whippetmq/whippet/server"
)

// Start runs a node on a free port with iggy/iggy as root.
func Start(t testing.TB, change func(*server.Config), opts ...Option) *Node {
	t.Helper()
	s, err := TryStart(t, change, opts...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { Stop(t, s) })
	return s
}

// StartIn runs a node on a directory; the test stops it itself, and starts it again.
func StartIn(t testing.TB, dir string) *Node {
	t.Helper()
	s, err := TryStart(t, func(c *server.Config) { c.Path = dir })
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TryStart(t testing.TB, change func(*server.Config), opts ...Option) (*Node, error) {
	t.Helper()
	cfg := server.DefaultConfig()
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
	return startOn(ctx, machine.Machine{FS: ModestDisk{vfs.OS()}}, cfg, append([]Option{WithLogger(log)}, opts...))
}

func Stop(t testing.TB, s *Node) {
	t.Helper()
	if err := s.Close(context.Background()); err != nil {
		t.Errorf("close: %v", err)
	}
}

// StartWith runs a node whose root credentials are exactly those.
func StartWith(t *testing.T, dir string, root func(*server.Config), opts ...Option) (*Node, *LogText) {
	t.Helper()
	log := new(LogText)
	s, err := TryStart(t, func(c *server.Config) {
		c.Path, c.Root.Default = dir, false
		if root != nil {
			root(c)
		}
	}, append(opts, WithLogger(slog.New(slog.NewTextHandler(log, nil))))...)
	if err != nil {
		t.Fatal(err)
	}
	return s, log
}
