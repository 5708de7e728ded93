package segment

import (
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/record"
)

func openOn(t *testing.T, fs vfs.FS, o Options, verified uint64) (*Log, Recovery) {
	t.Helper()
	o.Group = testGroup
	l, found, err := List(fs, testDir).Open(o, verified)
	if err != nil {
		t.Fatal(err)
	}
	return l, found
}

// appendDurably appends n batches and flushes them.
func appendDurably(t *testing.T, l *Log, n, size int) []record.Entry {
	t.Helper()
	es := nextBatches(l, rand.New(rand.NewPCG(1, l.LastIndex())), 1, n, 2, size)
	putIn(t, l, es...)
	if err := l.Sync(); err != nil {
		t.Fatal(err)
	}
	return es
}

// TestRestartAfterFailedFlush: the next process reads what the flush has lost from the page cache. What it appends must survive a reboot.
func TestRestartAfterFailedFlush(t *testing.T) {
	t.Parallel()
	for name, segmentBytes := range map[string]int64{"one segment": 1 << 30, "several segments": 100 << 10} {
		t.Run(name, func(t *testing.T) {
			mem, broken := vfs.NewMem(1), false
			o := Options{SegmentBytes: segmentBytes, SameBoot: true, Unflushed: true, SyncOnOpen: true}
			l, _ := openOn(t, vfs.NewFaulty(mem, func(op vfs.Op) error {
				if broken && op.Kind == vfs.OpSync {
					return syscall.EIO
				}
				return nil
			}), o, 0)
			want := appendDurably(t, l, 80, 8000)
			failed := nextBatches(l, rand.New(rand.NewPCG(2, 2)), 1, 40, 2, 8000)
			putIn(t, l, failed...)
			broken = true
			if err := l.Sync(); !errors.Is(err, ErrSyncFailed) {
				t.Fatalf("flush: %v", err)
			}

			mem = mem.KillClone()
			l, found := openOn(t, mem, o, 70)
			if found.Restored == 0 || found.Restored > 600<<10 {
				t.Errorf("%d bytes restored, want those from the checkpoint on", found.Restored)
			}
			want = append(append(want, failed...), appendDurably(t, l, 5, 100)...)

			o.SameBoot = false
			l, found = openOn(t, mem.CrashClone(1), o, 70)
			got, err := allEntries(l, 1<<20)
			if err = errors.Join(err, sameEntries(got, want)); err != nil || found.Restored != 0 {
				t.Errorf("after a reboot: %v, %+v", err, found)
			}
		})
	}
}

// TestCorruptEndIsNotTorn: after a power loss, a flipped bit in flushed records must not pass for an interrupted write.
func TestCorruptEndIsNotTorn(t *testing.T) {
	t.Parallel()
	mem, o := vfs.NewMem(1), Options{Group: testGroup, CheckTornEnd: true}
	l, _ := openOn(t, mem, o, 0)
	appendDurably(t, l, 3, 600)
	file := l.Segments()[0]
	for at := int64(0); at < file.FileBytes; at += 13 {
		fs := mem.CrashClone(1)
		fs.Corrupt(file.File, at, 4)
		var damage *record.CorruptionError
		if _, found, err := List(fs, testDir).Open(o, 0); !errors.As(err, &damage) || !damage.Last {
			t.Fatalf("byte %d: %v, %+v", at, err, found)
		}
	}
	putIn(t, l, nextBatches(l, rand.New(rand.NewPCG(2, 2)), 1, 1, 2, 3000)...)
	for seed := range uint64(50) {
		if _, found := openOn(t, mem.CrashClone(seed), o, 0); found.LastIndex < 3 {
			t.Errorf("seed %d: %+v", seed, found)
		}
	}
}

// Without a flush between the two, a crash could mix the sectors of replaced and new records, which looks like corruption.
func TestInterruptedOverwriteLooksTorn(t *testing.T) {
	t.Parallel()
	mem := vfs.NewMem(1)
	o := Options{Group: testGroup, CheckTornEnd: true}
	var overwriting bool
	var crashes []*vfs.Mem
	l, _ := openOn(t, vfs.NewFaulty(mem, func(op vfs.Op) error {
		for seed := uint64(0); overwriting && op.Kind == vfs.OpSync && seed < 50; seed++ {
			crashes = append(crashes, mem.CrashClone(seed))
		}
		return nil
	}), o, 0)
	appendDurably(t, l, 3, 600)
	replacement := nextBatches(l, rand.New(rand.NewPCG(2, 2)), 2, 1, 2, 3000)
	appendDurably(t, l, 1, 3000)
	w, err := l.Append(replacement)
	if err != nil {
		t.Fatal(err)
	}
	overwriting = true
	err = Flush([]*Write{w}, 1)
	if err != nil || len(crashes) == 0 {
		t.Fatalf("%d crashes; %v", len(crashes), err)
	}
	for i, fs := range crashes {
		_, found := openOn(t, fs, o, 0)
		if found.LastIndex < 3 {
			t.Errorf("crash %d: %+v", i, found)
		}
	}
}

// A record may begin a few bytes before the end of a sector, which a crash loses while it keeps the next.
func TestRecordWithoutItsFirstBytesLooksTorn(t *testing.T) {
	t.Parallel()
	o := Options{Group: testGroup, CheckTornEnd: true}
	tested := 0
	for size := range 512 {
		mem := vfs.NewMem(1)
		l, _ := openOn(t, mem, o, 0)
		appendDurably(t, l, 1, 600+size)
		file := l.Segments()[0]
		if 512-file.FileBytes%512 > 40 {
			continue
		}
		tested++
		putIn(t, l, nextBatches(l, rand.New(rand.NewPCG(2, 2)), 1, 1, 2, 100)...)
		for seed := range uint64(20) {
			openOn(t, mem.CrashClone(seed), o, 0)
		}
	}
	if tested < 10 {
		t.Errorf("only %d records began near the end of a sector", tested)
	}
}

// TestAncestorWithoutFsync: the data directory is mounted below a directory of a squashfs.
func TestAncestorWithoutFsync(t *testing.T) {
	t.Parallel()
	refused := 0
	l, _ := openOn(t, vfs.NewFaulty(vfs.NewMem(1), func(op vfs.Op) error {
		if op.Kind == vfs.OpSyncDir && op.Name == filepath.Dir(op.Name) {
			refused++
			return syscall.EINVAL
		}
		return nil
	}), Options{}, 0)
	if appendDurably(t, l, 1, 10); refused == 0 {
		t.Error("the root directory was not flushed")
	}
}

func TestFindKeySkipsLostAndFound(t *testing.T) {
	t.Parallel()
	mem := vfs.NewMem(1)
	if err := mem.MkdirAll("/volume/lost+found"); err != nil {
		t.Fatal(err)
	}
	fs := vfs.NewFaulty(mem, func(op vfs.Op) error {
		if strings.HasSuffix(op.Name, "lost+found") {
			return os.ErrPermission
		}
		return nil
	})
	if file, _, err := FindKey(fs, "/volume", record.KeyID{1}); file != "" || err != nil {
		t.Errorf("found %q, %v", file, err)
	}
}
