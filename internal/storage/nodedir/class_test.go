package nodedir

import (
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/vfs"
)

func TestEachClassLeavesSpaceForTheNext(t *testing.T) {
	mem := vfs.NewMem(1)
	mem.SetCapacity(4 << 20)
	cfg := testConfig(mem)
	cfg.BallastBytes, cfg.ReserveBytes = 0, 0
	d := open(t, cfg)
	defer closeDir(t, d)
	f, err := mem.Create("log")
	if err != nil {
		t.Fatal(err)
	}
	const size = 4 << 10
	s, end := d.Space, int64(0)
	for class := Ordinary; class < Start; class++ {
		began := end
		for ; s.AdmitAs(class, size); end += size {
			if _, err := f.WriteAt(make([]byte, size), end); err != nil {
				t.Fatalf("an admitted write of class %d: %v", class, err)
			}
		}
		if s.checkFreeSpace(); end-began < s.Emergency()/10 || s.Level() != class+1 {
			t.Errorf("class %d wrote %d bytes, and left level %d", class, end-began, s.Level())
		}
	}
	if !s.AdmitAs(Start, size) {
		t.Error("a start is refused")
	}
}

func TestUnwrittenAndRefusedBytesCount(t *testing.T) {
	cfg := testConfig(&freeFS{FS: vfs.NewMem(1), free: 5 << 20})
	cfg.ReserveBytes = 1 << 20
	s := openSpace(&cfg)
	if !s.Admit(3<<20) || s.AdmitAfter(3<<20, 3<<20) {
		t.Error("4 MiB must take one write of 3 MiB")
	}
	s.NoteRefused(6<<20, 0)
	if s.Tick(time.Second); !s.Full() {
		t.Error("not full while an entry does not fit")
	}
	if s.Tick(time.Second + refusalMemory); s.Full() {
		t.Error("still full after the entry was given up")
	}
}

// The alert must not resolve because the producers have given up.
func TestDiskStaysFullUntilSpaceIsFreed(t *testing.T) {
	disk := &freeFS{FS: vfs.NewMem(1), free: 1<<20 + 80<<10}
	cfg := testConfig(disk)
	cfg.ReserveBytes = 1 << 20
	s := openSpace(&cfg)
	s.NoteRefused(500<<10, 0)
	for _, now := range []time.Duration{time.Second, 2 * refusalMemory, time.Hour} {
		if s.Tick(now); !s.Full() {
			t.Errorf("not full after %v, although nothing was freed", now)
		}
	}
	disk.free = 2 << 20
	if s.Tick(2 * time.Hour); s.Full() {
		t.Error("still full although the write would fit")
	}
	s.Tick(3 * time.Hour)
	disk.free = 1<<20 + 80<<10
	if s.Tick(4 * time.Hour); s.Full() {
		t.Error("full because of a write from before the remedy")
	}
}
