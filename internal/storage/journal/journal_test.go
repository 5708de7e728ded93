package journal

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/zeebo/xxh3"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

const (
	testDir   = "node"
	testPath  = testDir + "/" + FileName
	testPages = 16
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func testConfig(t testing.TB, fs vfs.FS) Config {
	must(t, fs.MkdirAll(testDir))
	return Config{
		FS: fs, Dir: testDir, Bytes: testPages * pageSize, Parallel: 1, Logger: slog.New(slog.DiscardHandler),
		Allowed: func() bool { return true }, Mark: func(bool) error { return nil }, Wake: func() {}, ExpectFlushes: func(int) {},
	}
}

func newActive(t testing.TB, fs vfs.FS) *Journal {
	j := New(testConfig(t, fs))
	j.Maintain()
	if !j.Ready(1) {
		t.Fatal("the journal was not created")
	}
	return j
}

// numbered is an entry of two sectors, whose offset identifies it.
func numbered(n int) []Entry {
	data := bytes.Repeat([]byte{byte(n + 1)}, 600)
	return []Entry{{Record{"guard", "file", int64(n), [][]byte{data[:100], data[100:]}}, func() error { return nil }}}
}

// wrapped returns a journal in its second lap. Entries 16 to 18 are needed; they are in pages 2 to 4 of the ring.
func wrapped(t testing.TB) *vfs.Mem {
	fs := vfs.NewMem(1)
	j := newActive(t, fs)
	for n := range 19 {
		if !j.Append(numbered(n)) {
			t.Fatalf("entry %d was declined", n)
		}
		if n == 7 || n == 15 {
			j.tail = j.head // as a checkpoint does
			j.mu.Lock()
			j.commit(nil, 0)
			j.mu.Unlock()
		}
	}
	return fs
}

func offsets(records []Record) (list []int64) {
	for _, r := range records {
		list = append(list, r.Offset)
	}
	return list
}

// TestFormat holds a journal against the tables of docs/internals/storage-format.md.
func TestFormat(t *testing.T) {
	fs := vfs.NewMem(1)
	j := newActive(t, fs)
	j.Append([]Entry{{Record: Record{"g", "p/f", 0x0102, [][]byte{[]byte("da"), []byte("ta")}}}})
	want := make([]byte, (1+testPages)*4096)
	put := func(at, checksumAt int, text string) {
		b, err := hex.DecodeString(strings.ReplaceAll(text, " ", ""))
		must(t, err)
		copy(want[at:], b)
		le.PutUint64(want[at+checksumAt:], xxh3.Hash(want[at:at+checksumAt]))
	}
	put(0, 56, "57504a524e4c0001 8000000000000000")
	put(4096, 504, "0000000000000000 0000000000000000 00000000 18000000  0201000000000000 04000000 0100 0300 67 702f66 64617461")
	for i := 1; i < 8; i++ {
		put(4096+512*i, 504, fmt.Sprintf("%02x00000000000000 0000000000000000 %02x000000 18000000", i, i))
	}
	got, err := vfs.ReadFile(fs, testPath, 1<<20)
	if err != nil || !bytes.Equal(got, want) {
		t.Errorf("the file differs from the specification (%v):\n%x", err, got[4096:4096+1024])
	}
}

func TestRead(t *testing.T) {
	t.Parallel()
	at := func(page, sector int64) int64 { return pageSize + page*pageSize + sector*sectorSize }
	flip := func(position int64) func(*vfs.Mem, vfs.File) {
		return func(fs *vfs.Mem, _ vfs.File) { fs.Corrupt(testPath, position, 4) }
	}
	// loseSector puts back a sector of the first lap.
	loseSector := func(page, sector int64) func(*vfs.Mem, vfs.File) {
		return func(_ *vfs.Mem, f vfs.File) {
			old := make([]byte, pageSize)
			encodeBatch(old, uint64(page)*pageSectors, 0, nil, 0)
			_, _ = f.WriteAt(old[sector*sectorSize:][:sectorSize], at(page, sector))
		}
	}
	for _, tt := range []struct {
		name    string
		harm    func(*vfs.Mem, vfs.File)
		want    []int64
		corrupt bool
		err     string
	}{
		{name: "stale batches are ignored", harm: func(*vfs.Mem, vfs.File) {}, want: []int64{16, 17, 18}},
		{name: "torn start of the last batch", harm: loseSector(4, 0), want: []int64{16, 17}},
		{name: "torn end of the last batch", harm: loseSector(4, 1), want: []int64{16, 17}},
		{name: "lost write in the middle", harm: loseSector(3, 1), want: []int64{16, 18}, corrupt: true},
		{name: "flipped bit in the middle", harm: flip(at(3, 0) + 100), want: []int64{16, 18}, corrupt: true},
		{name: "flipped bit in the last batch", harm: flip(at(4, 1) + 100), want: []int64{16, 17}, corrupt: true},
		{name: "flipped bit in padding", harm: flip(at(3, 5)), want: []int64{16, 17, 18}},
		{name: "flipped bit in a stale batch", harm: flip(at(9, 0)), want: []int64{16, 17, 18}},
		{name: "flipped version", harm: flip(7), want: []int64{16, 17, 18}, corrupt: true},
		{name: "empty file", harm: func(_ *vfs.Mem, f vfs.File) { _ = f.Truncate(0) }, corrupt: true},
		{name: "missing file", harm: func(fs *vfs.Mem, _ vfs.File) { _ = fs.Remove(testPath) }, corrupt: true},
		{name: "unreadable stale batch", harm: func(fs *vfs.Mem, _ vfs.File) { fs.BreakSector(testPath, at(9, 0)) }, want: []int64{16, 17, 18}},
		{name: "unreadable last batch", harm: func(fs *vfs.Mem, _ vfs.File) { fs.BreakSector(testPath, at(4, 1)) }, err: "read journal"},
		{name: "newer version", err: "format version 2", harm: func(_ *vfs.Mem, f vfs.File) {
			b := encodeHeader(testPages * pageSectors)
			b[7] = 2
			le.PutUint64(b[56:], xxh3.Hash(b[:56]))
			_, _ = f.WriteAt(b, 0)
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			fs := wrapped(t)
			f, err := fs.OpenFile(testPath, os.O_RDWR)
			must(t, err)
			tt.harm(fs, f)
			found, err := Read(fs, testDir)
			if (err != nil) != (tt.err != "") || err != nil && !strings.Contains(err.Error(), tt.err) {
				t.Fatalf("error %v, want %q", err, tt.err)
			}
			if got := offsets(found.Records); !slices.Equal(got, tt.want) || (found.Corrupt != nil) != tt.corrupt {
				t.Errorf("records %v, corruption %v; want %v, %v", got, found.Corrupt, tt.want, tt.corrupt)
			}
		})
	}
}

func TestCreationIsRetried(t *testing.T) {
	fs, allowed := vfs.NewMem(1), false
	cfg := testConfig(t, fs)
	cfg.Bytes, cfg.Allowed = 4*bytesPerFlush, func() bool { return allowed }
	j := New(cfg)
	exists := func(files int) bool {
		j.Ready(files)
		j.Maintain()
		_, err := fs.Stat(testPath)
		return err == nil
	}
	if exists(100) {
		t.Error("created although it is not allowed")
	}
	if allowed = true; exists(3) {
		t.Error("created before it would have saved four flushes")
	}
	if !exists(1) {
		t.Error("not created")
	}
	if must(t, j.Close()); exists(100) {
		t.Error("it exists after Close")
	}
}

// TestFullJournalDeclines: space is reused only after a checkpoint has flushed the files.
func TestFullJournalDeclines(t *testing.T) {
	fs := vfs.NewMem(1)
	j, flushes, n := newActive(t, fs), 0, 0
	add := func() bool {
		e := numbered(n)
		e[0].Flush = func() error { flushes++; return nil }
		return j.Append(e)
	}
	for ; n < 2*testPages && add(); n++ {
	}
	if found, err := Read(fs, testDir); err != nil || n != testPages-1 || len(found.Records) != n || j.Stats().Overflows != 1 {
		t.Fatalf("%d entries accepted, %d found: %v", n, len(found.Records), err)
	}
	if j.Maintain(); flushes != 1 || j.Needs("guard") || !add() {
		t.Errorf("no space after a checkpoint with %d flushes", flushes)
	}
}

// A batch is written only after the previous one is durable.
func TestConcurrentAppendsTakeTurns(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		var slow chan struct{}
		var flushes atomic.Int64
		j := newActive(t, vfs.NewFaulty(vfs.NewMem(1), func(op vfs.Op) error {
			if slow != nil && op.Kind == vfs.OpSync {
				flushes.Add(1)
				<-slow
			}
			return nil
		}))
		slow = make(chan struct{})
		var wg sync.WaitGroup
		for n := range 5 {
			wg.Go(func() {
				if !j.Append(numbered(n)) {
					t.Errorf("entry %d was declined", n)
				}
			})
		}
		synctest.Wait()
		if flushes.Load() != 1 {
			t.Errorf("%d batches are being flushed at once", flushes.Load())
		}
		close(slow)
		wg.Wait()
		found, err := Read(j.cfg.FS, testDir)
		if err != nil || found.Corrupt != nil || len(found.Records) != 5 {
			t.Errorf("found %+v: %v", found, err)
		}
	})
}

// TestReplayAndOverlay: both apply the same records, which are those with a guard and a file.
func TestReplayAndOverlay(t *testing.T) {
	fs := vfs.NewMem(1)
	must(t, fs.MkdirAll(testDir))
	must(t, errors.Join(fs.SyncDir("."), vfs.ReplaceFile(fs, "node/guard"), vfs.ReplaceFile(fs, "node/file", []byte("abcd"))))
	records := []Record{
		{"guard", "file", 2, [][]byte{[]byte("CD"), []byte("E")}},
		{"removed", "file", 0, [][]byte{[]byte("void")}},
		{"guard", "trimmed", 0, [][]byte{[]byte("x")}},
		{"guard", "file", 6, [][]byte{[]byte("G")}},
	}
	overlay, err := Overlay(fs.KillClone(), testDir, records)
	must(t, errors.Join(err, Replay(fs, testDir, records, 2)))
	for name, fs := range map[string]vfs.FS{"overlay": overlay, "replay": fs.CrashClone(1)} {
		f, err := fs.OpenFile("node/file", os.O_RDONLY)
		must(t, err)
		b := bytes.Repeat([]byte{'?'}, 8)
		if n, err := f.ReadAt(b, 1); string(b[:n]) != "bCDE\x00G" || !errors.Is(err, io.EOF) {
			t.Errorf("%s: read %q, %v", name, b[:n], err)
		}
		if _, err := fs.Stat("node/trimmed"); !vfs.IsNotExist(err) {
			t.Errorf("%s: a deleted file is back: %v", name, err)
		}
	}
}

// FuzzRead overwrites a part of a journal. Without valid checksums that must be reported or harmless, unless it looks like a torn write.
// With them, it must still not crash the reader or name a file outside the directory.
func FuzzRead(f *testing.F) {
	f.Add(uint32(4*pageSize+30), []byte("garbage"), false)
	f.Add(uint32(4*pageSize+20), []byte{0xff, 0xff, 0xff, 0xff}, true)
	f.Add(uint32(4*pageSize+sectorHeader+recordHeader), []byte("../"), true)
	f.Add(uint32(5*pageSize), bytes.Repeat([]byte{0xff}, 16), true)
	whole, err := vfs.ReadFile(wrapped(f), testPath, 1<<20)
	must(f, err)
	f.Fuzz(func(t *testing.T, position uint32, patch []byte, checksums bool) {
		b, at := slices.Clone(whole), int(position)%len(whole)
		end := at + copy(b[at:], patch)
		for s := max(at, pageSize) / sectorSize * sectorSize; checksums && s < end; s += sectorSize {
			le.PutUint64(b[s+sectorSize-8:], xxh3.Hash(b[s:s+sectorSize-8]))
		}
		fs := vfs.NewMem(1)
		must(t, errors.Join(fs.MkdirAll(testDir), vfs.ReplaceFile(fs, testPath, b)))
		found, err := Read(fs, testDir)
		must(t, err)
		for _, r := range found.Records {
			if strings.HasPrefix(r.File, "../") || strings.HasPrefix(r.Guard, "../") {
				t.Errorf("record for %q with guard %q", r.File, r.Guard)
			}
		}
		got := offsets(found.Records)
		if !checksums && len(patch) < sectorHeader && found.Corrupt == nil && !slices.Equal(got, []int64{16, 17, 18}) {
			t.Errorf("records %v without a report of corruption", got)
		}
	})
}
