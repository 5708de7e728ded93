package debugcmd

import (
	"crypto/rand"
	"errors"
	"log/slog"
	"testing"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/journal"
	"github.com/whippetmq/whippet/internal/storage/nodedir"
)

// TestDumpSeesJournal: the dump of a log shows what only the journal has, as long as the node would replay that.
func TestDumpSeesJournal(t *testing.T) {
	t.Parallel()
	fs, logger := vfs.NewMem(1), slog.New(slog.DiscardHandler)
	dir, err := nodedir.Open(nodedir.Config{FS: fs, Path: "/data", Node: 1, Rand: rand.Reader, Logger: logger, BallastBytes: -1})
	if err := errors.Join(err, fs.MkdirAll("/data/a/p"), vfs.ReplaceFile(fs, "/data/a/p/journaled-1"),
		vfs.ReplaceFile(fs, "/data/a/p/log", []byte("flushed"))); err != nil {
		t.Fatal(err)
	}
	j := journal.New(journal.Config{
		FS: fs, Dir: "/data", Bytes: 64 << 10, Logger: logger, Allowed: func() bool { return true }, Mark: dir.MarkJournaled, Wake: func() {},
	})
	j.Ready(2)
	j.Maintain()
	j.Append([]journal.Entry{{Record: journal.Record{Guard: "a/p/journaled-1", File: "a/p/log", Offset: 7, Data: [][]byte{[]byte("+")}}}})
	for _, want := range []string{"flushed+", "flushed"} {
		view, corrupt, err := withJournal(fs, "/data/a/p")
		if err != nil || corrupt != nil {
			t.Fatal(err, corrupt)
		}
		if got, err := vfs.ReadFile(view, "/data/a/p/log", 100); err != nil || string(got) != want {
			t.Errorf("read %q, %v; want %q", got, err, want)
		}
		if err := dir.MarkJournaled(false); err != nil {
			t.Fatal(err)
		}
	}
}
