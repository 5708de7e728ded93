package nodedir

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/vfs"
)

const copiedBallastSize = 1 << 20

// crowdedFS is the real file system, with a chosen amount of free space.
type crowdedFS struct {
	vfs.FS

	free uint64
}

func (f *crowdedFS) Free(string) (free, total uint64, err error) { return f.free, 1 << 30, nil }

func TestCopiedBallastGetsBlocksOfItsOwn(t *testing.T) {
	for name, copyBallast := range map[string]func(from, to string) error{
		"hard link": os.Link,
		"sparse copy": func(_, to string) error {
			if err := os.WriteFile(to, nil, 0o600); err != nil {
				return err
			}
			return os.Truncate(to, copiedBallastSize)
		},
	} {
		t.Run(name, func(t *testing.T) {
			disk := &crowdedFS{FS: vfs.OS(), free: 1 << 29}
			cfg := testConfig(disk)
			cfg.Path, cfg.BallastBytes = t.TempDir(), copiedBallastSize
			openSpace(&cfg)
			original := filepath.Join(cfg.Path, ballastName)
			cfg.Path = t.TempDir()
			copied := filepath.Join(cfg.Path, ballastName)
			if err := copyBallast(original, copied); err != nil {
				t.Fatal(err)
			}
			want, _ := disk.Stat(original) // not every file system can preallocate

			disk.free = copiedBallastSize / 2
			s := openSpace(&cfg)
			if got, err := disk.Stat(copied); err != nil || got.Size != want.Size {
				t.Fatalf("without space for a new ballast, the old one is %+v (%v)", got, err)
			}
			disk.free = 1 << 29
			s.Tick(time.Second)
			if got, err := disk.Stat(copied); err != nil || got != want {
				t.Errorf("the ballast is %+v (%v), want %+v", got, err, want)
			}
			a, _ := os.Stat(original)
			b, _ := os.Stat(copied)
			if os.SameFile(a, b) {
				t.Error("deleting the ballast would free nothing")
			}
		})
	}
}
