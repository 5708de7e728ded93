package cli

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestDumpOfTieredObject(t *testing.T) {
	t.Parallel()
	object, err := os.ReadFile("../storage/tier/testdata/object-v1")
	if err != nil {
		t.Fatal(err)
	}
	flipped := slices.Clone(object)
	flipped[368] ^= 1 // the first payload
	for name, c := range map[string]struct {
		content []byte
		want    []string
	}{
		"intact":    {object, []string{"offset=100 count=2", "footer offset=100 next=110", "0 block bytes=738", "abort producer=7 first=90"}},
		"corrupt":   {flipped, []string{"DAMAGE: message does not match", "the block at byte 0 does not match", "is corrupt in 2 places"}},
		"truncated": {object[:800], []string{"offset=100 count=2", "does not end with a footer"}},
		"empty":     {nil, []string{"is not a directory or a tiered object"}},
		"local.log": {object[:738], []string{"is not a directory or a tiered object"}},
	} {
		file := filepath.Join(t.TempDir(), name)
		if err := os.WriteFile(file, c.content, 0o600); err != nil {
			t.Fatal(err)
		}
		var out strings.Builder
		code := Run(t.Context(), Process{
			Name: "whippet", Args: []string{"debug", "dump", file}, Stdin: strings.NewReader(""), Stdout: &out, Stderr: &out,
			Getenv: func(string) string { return "" },
		})
		missing := func(s string) bool { return !strings.Contains(out.String(), s) }
		if (code == exitOK) != (name == "intact") || slices.ContainsFunc(c.want, missing) {
			t.Errorf("%s: exit code %d, want %q in\n%s", name, code, c.want, &out)
		}
	}
}
