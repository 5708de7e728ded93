// Package operations tests what operators are given beside the program: the unit of systemd and the commands of docs/operations.
package operations

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// With systemd's default start limit, five failures within ten seconds would leave the node down until an operator resets the unit.
func TestUnitNeverGivesUp(t *testing.T) {
	text, err := os.ReadFile("../../../deploy/systemd/whippet.service")
	if err != nil {
		t.Fatal(err)
	}
	if unit, _, _ := strings.Cut(string(text), "[Service]"); !strings.Contains(unit, "\nStartLimitIntervalSec=0\n") {
		t.Error("[Unit] does not turn the start limit off")
	}
}

func TestUnit(t *testing.T) {
	analyze, err := exec.LookPath("systemd-analyze")
	if err != nil {
		t.Skip("systemd-analyze is not installed")
	}
	text, err := os.ReadFile("../../../deploy/systemd/whippet.service")
	if err != nil {
		t.Fatal(err)
	}
	const program = "/usr/local/bin/whippet"
	if !strings.Contains(string(text), "ExecStart="+program+" server ") {
		t.Fatalf("the unit does not start %s", program)
	}
	unit := filepath.Join(t.TempDir(), "whippet.service")
	if err := os.WriteFile(unit, []byte(strings.ReplaceAll(string(text), program, "/bin/true")), 0o644); err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{
		{"verify", "--man=no", "--recursive-errors=no", unit},
		{"security", "--offline=yes", "--threshold=20", "--no-pager", unit}, // of 100; 0 is what may do nothing
	} {
		if out, err := exec.CommandContext(t.Context(), analyze, args...).CombinedOutput(); err != nil || args[0] == "verify" && len(out) > 0 {
			t.Errorf("systemd-analyze %s: %v\n%s", args[0], err, out)
		}
	}
}
