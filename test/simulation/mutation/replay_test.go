package mutation

import (
	"go/version"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestRuntimeEditsMatchTheToolchain(t *testing.T) {
	installed, err := findToolchain(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if version.Lang(installed.version) != replayRelease {
		t.Skipf("the edits are for %s, not %s", replayRelease, installed.version)
	}
	overlay := Overlay{}
	if err := overlay.editRuntime(installed.root); err != nil {
		t.Fatal(err)
	}
	for path, text := range overlay {
		if original, err := os.ReadFile(path); err == nil && strings.Count(string(original), "\n") != strings.Count(text, "\n") {
			t.Errorf("the edits change the line numbers of %s", path)
		}
	}
}

func TestOnlyAToolchainInTheModuleCacheIsCopied(t *testing.T) {
	dir, root := t.TempDir(), t.TempDir()
	if err := os.WriteFile(filepath.Join(root, "VERSION"), []byte("go1.26.1"), 0o444); err != nil {
		t.Fatal(err)
	}
	if got, err := (toolchain{root, "go1.26.1", t.TempDir()}).editableRoot(dir); got != root || err != nil {
		t.Errorf("outside the cache: got %q, %v; want %q", got, err, root)
	}
	for range 2 {
		got, err := toolchain{root, "go1.26.1", filepath.Dir(root)}.editableRoot(dir)
		if text, _ := os.ReadFile(filepath.Join(got, "VERSION")); err != nil || filepath.Dir(got) != dir || string(text) != "go1.26.1" {
			t.Errorf("in the cache: got %q with version %q, %v; want a copy in %s", got, text, err, dir)
		}
	}
}
