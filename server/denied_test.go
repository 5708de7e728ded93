package server

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"syscall"
	"testing"
)

// A data directory of somebody else is told with its owner to be, whichever file is met first.
func TestDeniedDataDirectory(t *testing.T) {
	t.Parallel()
	s := &Server{cfg: &Config{Path: "/data"}}
	for file, ours := range map[string]bool{"/data": true, "/data/logs/whippet.log": true, "/database": false, "/etc/node.key": false} {
		err := fmt.Errorf("start: %w", &fs.PathError{Op: "open", Path: file, Err: syscall.EACCES})
		if got := s.denied(err); !errors.Is(got, fs.ErrPermission) || strings.Contains(got.Error(), "chown -R ") != ours {
			t.Errorf("%s: %v", file, got)
		}
	}
	if gone := (&fs.PathError{Op: "open", Path: "/data/x", Err: syscall.ENOENT}); s.denied(gone) != error(gone) {
		t.Errorf("%v", s.denied(gone))
	}
}
