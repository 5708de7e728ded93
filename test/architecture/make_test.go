package architecture

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestScriptsHaveATarget checks that the Makefile runs every script in test/ and tools/, and that the contributors' pages name targets that
// exist. Nobody runs a script that only its author knows.
func TestScriptsHaveATarget(t *testing.T) {
	makefile, err := os.ReadFile(filepath.Join(root, "Makefile"))
	if err != nil {
		t.Fatal(err)
	}
	scripts := 0
	visit := func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.Name() == "target" && d.IsDir() {
			return fs.SkipDir // what cargo built
		}
		info, err := d.Info()
		if err != nil || d.IsDir() || info.Mode()&0o100 == 0 {
			return err
		}
		scripts++
		name := "./" + filepath.ToSlash(strings.TrimPrefix(path, root+string(filepath.Separator)))
		if called := regexp.MustCompile(regexp.QuoteMeta(name) + `(\s|$)`); !called.Match(makefile) {
			t.Errorf("no target of the Makefile runs %s", name)
		}
		return nil
	}
	for _, dir := range []string{"test", "tools"} {
		if err := filepath.WalkDir(filepath.Join(root, dir), visit); err != nil {
			t.Fatal(err)
		}
	}
	if scripts < 4 {
		t.Errorf("%d scripts found: this test looks in the wrong place", scripts)
	}
	for _, page := range []string{"CONTRIBUTING.md", "test/README.md", "docs/internals/testing.md"} {
		for _, m := range regexp.MustCompile("`make ([a-z][a-z-]*)").FindAllSubmatch(read(t, page), -1) {
			if target := string(m[1]); !regexp.MustCompile(`(?m)^` + target + `:`).Match(makefile) {
				t.Errorf("%s: the Makefile has no target %s", page, target)
			}
		}
	}
}
