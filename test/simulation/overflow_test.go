package simulation

import (
	"path"
	"testing"

	"github.com/whippetmq/whippet/internal/base/vfs"
)

func TestOnlyAnUnfinishedCopyCountsAsQuarantined(t *testing.T) {
	disk := vfs.NewMem(1)
	for _, step := range []struct {
		file  string
		bytes int
		want  bool
	}{
		{"/t/0-1/checkpoint", 10, false},
		{"/t/0-1/damaged/0/0.log", 1000, true},
		{"/t/0-1/0/0.log", 1000, false},
	} {
		if _, err := vfs.MakeDirs(disk, path.Dir(step.file)); err != nil {
			t.Fatal(err)
		}
		file, err := disk.Create(step.file)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := file.WriteAt(make([]byte, step.bytes), 0); err != nil {
			t.Fatal(err)
		}
		if got := isMostlyQuarantined(disk, "/t"); got != step.want {
			t.Errorf("with %s: %t", step.file, got)
		}
	}
}
