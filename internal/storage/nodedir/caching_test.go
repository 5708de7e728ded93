package nodedir

import (
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/base/vfs"
)

// verdict is what a start has concluded of a group.
type verdict struct {
	suspicion       Suspicion
	torn, truncated bool
}

func verdictOf(d *Dir, id group.ID) verdict {
	return verdict{d.Suspects.Of(id), d.Suspects.Torn(id), d.Suspects.Truncated(id)}
}

func TestCachingMarkDecidesWhatAPowerFailureMeans(t *testing.T) {
	const caching, flushing, switched = 4, 5, 6
	fs := vfs.NewMem(1)
	d := open(t, testConfig(fs))
	saveVotes(t, d, group.Metadata, flushing)
	cacheWrites(t, d, caching, switched)
	d.Suspects.SetCaching(switched, false)
	if err := d.Suspects.Save(); err != nil {
		t.Fatal(err)
	}
	d = open(t, bootAs(fs.CrashClone(1), "boot-2"))
	for id, want := range map[group.ID]verdict{
		group.Metadata: {torn: true},
		caching:        {suspicion: TailLost},
		flushing:       {torn: true, truncated: true},
		switched:       {torn: true, truncated: true},
	} {
		if got := verdictOf(d, id); got != want {
			t.Errorf("group %d: %+v, want %+v", id, got, want)
		}
	}
}

// A run of 0.7.0 has cached writes without marks. The power may fail at any step of the first start after it.
func TestUnmarkedRunCountsAsCaching(t *testing.T) {
	fs := vfs.NewMem(1)
	d := open(t, testConfig(fs))
	saveVotes(t, d, group.Metadata, 4)
	d.meta.state = runUnmarked
	if err := d.meta.save(&d.cfg); err != nil {
		t.Fatal(err)
	}
	fs = fs.KillClone()
	var steps uint64
	losePower := func() {
		steps++
		d := open(t, bootAs(fs.CrashClone(steps), "boot-2"))
		if d.Suspects.Of(4) != TailLost || d.Suspects.Of(group.Metadata) != 0 {
			t.Errorf("step %d: partition %+v, metadata %+v", steps, verdictOf(d, 4), verdictOf(d, group.Metadata))
		}
	}
	d = open(t, testConfig(vfs.NewFaulty(fs, func(vfs.Op) error {
		losePower()
		return nil
	})))
	losePower()
	if d.Suspects.Of(4) != 0 || !d.Suspects.Caching(4) {
		t.Errorf("after a mere kill: %+v, caching mark %t", verdictOf(d, 4), d.Suspects.Caching(4))
	}
}

// Only the first start of a node flushes directories above its own, whose names another program may have just created.
func TestOnlyTheFoundingFlushesAncestors(t *testing.T) {
	fs := vfs.NewMem(1)
	if err := fs.MkdirAll(testPath); err != nil {
		t.Fatal(err)
	}
	first := open(t, testConfig(fs)).Identity()
	d := open(t, testConfig(vfs.NewFaulty(fs.CrashClone(1), func(op vfs.Op) error {
		if op.Kind == vfs.OpSyncDir && !strings.HasPrefix(op.Name, testPath) {
			t.Errorf("flushed %s", op.Name)
		}
		return nil
	})))
	if d.Identity().Directory != first.Directory {
		t.Error("the directory has not survived a power failure")
	}
}
