package architecture

import (
	"path"
	"slices"
	"strings"
	"testing"
)

// A read needs no log and no file system, and the tests of these packages show it.
func TestFormatsAndReadsAreTestedWithoutFiles(t *testing.T) {
	for _, dir := range []string{"internal/storage/reader", "internal/storage/record", "internal/testkit/recordtest"} {
		sources := slices.DeleteFunc(files(t, ".go"), func(file string) bool { return path.Dir(file) != dir })
		if len(sources) == 0 {
			t.Errorf("%s has no package", dir)
		}
		for _, file := range sources {
			for _, imported := range []string{module + "internal/storage/segment", module + "internal/base/vfs", "os"} {
				if strings.Contains(string(read(t, file)), `"`+imported+`"`) {
					t.Errorf("%s imports %s", file, imported)
				}
			}
		}
	}
}
