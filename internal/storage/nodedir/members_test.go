package nodedir

import (
	"slices"
	"testing"

	"github.com/whippetmq/whippet/internal/base/vfs"
)

func TestMembers(t *testing.T) {
	fs := vfs.NewMem(1)
	d := open(t, testConfig(fs))
	if ms, err := d.Members(); ms != nil || err != nil {
		t.Errorf("a new directory knows %v, %v", ms, err)
	}
	want := []Member{{1, "a"}, {2, ""}, {3, "name"}}
	if err := d.SaveMembers(want); err != nil {
		t.Fatal(err)
	}
	if ms, err := open(t, testConfig(fs.CrashClone(1))).Members(); err != nil || !slices.Equal(ms, want) {
		t.Errorf("%v, %v", ms, err)
	}
}
