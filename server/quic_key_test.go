package server

import (
	"log/slog"
	"syscall"
	"testing"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/protocol/carrier"
)

func TestQUICResetKey(t *testing.T) {
	t.Parallel()
	keyOn := func(fs vfs.FS) carrier.ResetKey {
		return *(&Server{cfg: &Config{Path: "/data", RuntimeDir: "runtime"}, fs: fs, log: slog.New(slog.DiscardHandler)}).quicResetKey()
	}
	disk := vfs.NewMem(1)
	first := keyOn(disk)
	if keyOn(disk) != first {
		t.Error("the key changed at a restart")
	}
	if keyOn(vfs.NewMem(1)) == first {
		t.Error("two nodes have the same key")
	}
	if keyOn(vfs.NewFaulty(vfs.NewMem(1), func(vfs.Op) error { return syscall.ENOSPC })) == (carrier.ResetKey{}) {
		t.Error("the key is zero on a full disk")
	}
}
