//go:build unix

package localnode

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// shell launches a script and waits until it prints something.
func shell(t *testing.T, script string) (*Process, error) {
	t.Helper()
	log := filepath.Join(t.TempDir(), "log")
	p, err := Launch(Program{Executable: "sh", Args: []string{"-c", script}, Log: log})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = p.Kill() })
	return p, p.Await(t.Context(), func(ctx context.Context) error {
		return until(ctx, func() bool {
			info, err := os.Stat(log)
			return err == nil && info.Size() > 0
		})
	})
}

func TestEndBeforeReady(t *testing.T) {
	p, err := shell(t, "exit 0")
	if !errors.Is(err, ErrExited) {
		t.Errorf("await: %v", err)
	}
	if err := p.Kill(); !errors.Is(err, os.ErrProcessDone) {
		t.Errorf("kill: %v", err)
	}
}

func TestStopKillsWhatGoesOn(t *testing.T) {
	p, err := shell(t, "trap '' TERM QUIT; echo ready; exec sleep 60")
	if err != nil {
		t.Fatal(err)
	}
	if err := p.Stop(t.Context(), time.Millisecond); err == nil {
		t.Error("the stop counts as orderly")
	}
	if err := p.Wait(); err == nil || !strings.Contains(err.Error(), "killed") {
		t.Errorf("it ended with %v", err)
	}
}
