package server

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/base/memory"
)

// The log has the sizes of the accounts of memory, and each time which of them were full since the last.
func TestAccountsAreLogged(t *testing.T) {
	var log bytes.Buffer
	s := &Server{processMemory: 512 << 20, memory: memory.New(512<<20, 3, 0), log: slog.New(slog.NewTextHandler(&log, nil))}
	s.logMemory()
	if text := log.String(); strings.Count(text, "\n") != 1 || !strings.Contains(text, `process="512 MiB"`) ||
		!strings.Contains(text, `polls="40 MiB"`) {
		t.Error(text)
	}
	log.Reset()
	s.memory[memory.Polls].Refuse()
	s.memory[memory.Polls].Refuse()
	var told [len(memory.Accounts{})]uint64
	s.logFull(&told)
	s.logFull(&told)
	if text := log.String(); strings.Count(text, "\n") != 1 || !strings.Contains(text, "account=polls") || !strings.Contains(text, "times=2") {
		t.Error(text)
	}
}

// TestIdleness: memory is given back when a node is idle, also while clients ping it, and only when it is worth it.
func TestIdleness(t *testing.T) {
	const kept, taken = 20 << 20, 200 << 20
	for _, tt := range []struct {
		name        string
		frames      uint64
		connections int64
		resident    uint64
		want        bool
	}{
		{"nothing came, memory was taken", 100, 0, taken, true},
		{"nothing came, nothing was taken", 100, 0, kept + 1<<20, false},
		{"three clients ping", 100 + 3*2, 3, taken, true},
		{"one client works", 100 + 50, 1, taken, false},
		{"somebody came and left", 101, 0, taken, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			i := idleness{seen: activity{frames: 100}, kept: kept}
			if got := i.trim(activity{frames: tt.frames}, tt.connections, tt.resident); got != tt.want {
				t.Errorf("trim: %v", got)
			}
			if i.seen.frames != tt.frames {
				t.Errorf("%d frames seen", i.seen.frames)
			}
		})
	}
}
