package nodedir

import (
	"testing"

	"github.com/whippetmq/whippet/internal/base/vfs"
)

// freeFS is a file system whose free space is set by hand.
type freeFS struct {
	vfs.FS
	free int64
}

func (f *freeFS) Free(string) (free, total uint64, err error) { return uint64(f.free), 1 << 40, nil }

// TestAdmitsWhatFits: what one turn brings is admitted only as far as there is room for it, however little is free.
func TestAdmitsWhatFits(t *testing.T) {
	fs := &freeFS{FS: vfs.NewMem(1), free: 50 << 20}
	cfg := testConfig(fs)
	cfg.ReserveBytes = 1 << 20
	s := openSpace(&cfg)
	for _, tt := range []struct {
		free, n int64
		want    bool
	}{
		{50 << 20, 1 << 20, true}, {50 << 20, 40 << 20, true}, {50 << 20, 49<<20 + 1, false},
		{3 << 20, 2 << 20, true}, {3 << 20, 2<<20 + 1, false}, {1<<20 + 1, 1, true}, {1 << 20, 1, false}, {0, 1, false},
	} {
		fs.free = tt.free
		s.checkFreeSpace()
		if got := s.Admit(tt.n); got != tt.want {
			t.Errorf("%d bytes with %d free: %v", tt.n, tt.free, got)
		}
	}
	fs.free = 11 << 20
	s.checkFreeSpace()
	admitted := 0
	for range 100 {
		if s.Admit(1 << 20) {
			admitted++
			fs.free -= 1 << 20
		}
	}
	if admitted != 10 {
		t.Errorf("%d MiB admitted where 10 are free above the reserve", admitted)
	}
}

// TestBallastOutlivesRestarts: a disk that stays full takes nothing of the ballast, however often the node starts, but for
// the little that a start itself needs when nothing at all is free; with room it is whole again.
func TestBallastOutlivesRestarts(t *testing.T) {
	if testing.Short() {
		t.Skip("slow under the race detector, and sequential")
	}
	mem := vfs.NewMem(1)
	mem.SetCapacity(80 << 20)
	cfg := testConfig(mem)
	cfg.BallastBytes, cfg.ReserveBytes = 0, 0
	size := func() int64 { return ballastSize(&cfg) }
	other, err := mem.Create("other") // somebody else's file on the disk
	if err != nil {
		t.Fatal(err)
	}
	leave := func(bytes int64) {
		t.Helper()
		at, err := other.Size()
		if err == nil {
			err = other.Truncate(at + 80<<20 - mem.Used() - bytes)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	d := open(t, cfg)
	if got := size(); got != 10<<20 {
		t.Fatalf("%d bytes of ballast on a disk of 80 MiB", got)
	}
	for _, tt := range []struct {
		name       string
		free       int64
		min        int64
		full       bool
		afterwards int
	}{{"below the reserve", 1 << 20, 10 << 20, true, 5}, {"nothing free", 0, 5 << 20, true, 5}, {"room", 60 << 20, 10 << 20, false, 1}} {
		for range tt.afterwards {
			closeDir(t, d)
			leave(tt.free)
			d = open(t, cfg)
			if got := size(); got < tt.min {
				t.Fatalf("%s: %d bytes of ballast are left", tt.name, got)
			}
			if got := d.Space.Full(); got != tt.full {
				t.Fatalf("%s: full %v", tt.name, got)
			}
		}
	}
	closeDir(t, d)
}
