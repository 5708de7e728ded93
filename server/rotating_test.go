package server

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

func TestRotationDeletesOnlyItsOwnOldestFiles(t *testing.T) {
	dir := t.TempDir()
	others := []string{"whippet-audit.log", "whippet-audit-20260101T000000.000000000.log", "whippet-20260101T000000.000000000.json"}
	for _, name := range others {
		if err := os.WriteFile(filepath.Join(dir, name), make([]byte, 100), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	r, err := openRotating(filepath.Join(dir, "whippet.log"), 2, 4, 0)
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range []string{"a\n", "b\n", "c\n", "d\n", "e\n"} {
		if _, err := r.Write([]byte(line)); err != nil {
			t.Fatal(err)
		}
	}
	paths, err := r.rotated()
	if err != nil || r.Close() != nil {
		t.Fatal(err)
	}
	var kept []byte
	for _, path := range append(paths, r.path) {
		text, _ := os.ReadFile(path)
		kept = append(kept, text...)
	}
	if string(kept) != "c\nd\ne\n" {
		t.Errorf("kept %q", kept)
	}
	for _, name := range others {
		if _, err := os.Stat(filepath.Join(dir, name)); err != nil {
			t.Error(err)
		}
	}
	if _, err := r.Write([]byte("f\n")); err == nil {
		t.Error("a write after Close succeeded")
	}
}

// This is /dev/stdout of a process whose output is redirected to a file.
func TestRotationKeepsALinkToADescriptor(t *testing.T) {
	dir := t.TempDir()
	out, err := os.Create(filepath.Join(dir, "out"))
	if err != nil {
		t.Fatal(err)
	}
	defer out.Close()
	link := filepath.Join(dir, "stdout")
	if err := os.Symlink(fmt.Sprint("/dev/fd/", out.Fd()), link); err != nil {
		t.Fatal(err)
	}
	r, err := openRotating(link, 2, 4, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	for _, line := range []string{"a\n", "b\n"} {
		if _, err := r.Write([]byte(line)); err != nil {
			t.Fatal(err)
		}
	}
	if text, err := os.ReadFile(out.Name()); string(text) != "a\nb\n" {
		t.Errorf("the output has %q: %v", text, err)
	}
}
