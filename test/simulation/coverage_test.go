package simulation

import (
	"bytes"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// A reworded message would otherwise go unnoticed until a long run with -coverage.
func TestLoggedConditionsMatchTheSource(t *testing.T) {
	missing := maps.Clone(loggedConditions)
	for _, dir := range []string{"../../internal", "../../server"} {
		err := filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || filepath.Ext(path) != ".go" || strings.HasSuffix(path, "_test.go") {
				return err
			}
			source, err := os.ReadFile(path)
			maps.DeleteFunc(missing, func(_, message string) bool { return bytes.Contains(source, []byte(message)) })
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	for condition, message := range missing {
		t.Errorf("%s: no node logs %q", condition, message)
	}
}
