package segment

import (
	"errors"
	"fmt"
	"testing"

	"github.com/whippetmq/whippet/internal/base/vfs"
)

func TestDeleteBeforeKeepsWhatMayHaveLaterMessages(t *testing.T) {
	for _, c := range []struct {
		generation, offset uint64
		deleted            int
	}{{0, 99, 0}, {1, 0, 0}, {1, 9, 0}, {1, 10, 1}, {1, 99, 1}, {2, 0, 2}, {2, 99, 3}, {3, 0, 4}} {
		fs := vfs.NewMem(1)
		for _, dir := range []string{"/log/1", "/log/2"} {
			for _, offset := range []int{0, 10} {
				if err := errors.Join(fs.MkdirAll(dir), vfs.ReplaceFile(fs, fmt.Sprintf("%s/%020d.log", dir, offset), nil)); err != nil {
					t.Fatal(err)
				}
			}
		}
		deleted, err := List(fs, "/log").DeleteBefore(c.generation, c.offset)
		if left, _ := List(fs, "/log").segments(); err != nil || deleted != c.deleted || len(left) != 4-c.deleted {
			t.Errorf("%+v: deleted %d and left %d: %v", c, deleted, len(left), err)
		}
	}
}
