package segment

import (
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/testkit/recordtest"
)

// copyPiece copies a piece's bytes to another directory.
func copyPiece(t *testing.T, fs vfs.FS, from, to string, p SnapshotFile) {
	t.Helper()
	b, err := vfs.ReadFile(fs, filepath.Join(from, p.Name()), 1<<30)
	if err != nil {
		t.Fatal(err)
	}
	if err := fs.MkdirAll(filepath.Join(to, p.Dir())); err != nil {
		t.Fatal(err)
	}
	f, err := fs.Create(filepath.Join(to, p.Name()))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.WriteAt(b[:p.Length], 0); err != nil {
		t.Fatal(err)
	}
}

// TestPieces copies a log up to every index and opens the copy.
func TestPieces(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	e := newEnv(t, Options{SegmentBytes: 2000, ControlBytes: 1000})
	offset, gen := uint64(0), uint64(0)
	for i := uint64(1); i <= 60; i++ {
		x := record.Entry{Index: i, Term: 1 + i/20}
		switch {
		case i == 30:
			gen++
			x.Data = record.AppendControl(nil, record.KindPurge, le.AppendUint64(nil, gen))
			offset = 0
		case i%11 == 0:
			x.Data = record.AppendControl(nil, record.KindSeal, nil)
		case i%7 == 0 || i > 40 && i < 52:
			x.Data = record.AppendControl(nil, record.KindCommands, recordtest.Payload(rng, 300))
		default:
			x.Data = recordtest.RandomBatch(rng, offset, 1000+i, 2, 300)
			offset += 2
		}
		e.put(x)
	}
	e.l.Applied(60)
	for index := e.l.FirstIndex() - 1; index <= 60; index++ {
		ps, err := e.l.SnapshotFiles(index)
		if err != nil {
			t.Fatalf("pieces up to %d: %v", index, err)
		}
		dir := filepath.Join("copy", CheckpointName(index))
		for i := range ps {
			copyPiece(t, e.fs, testDir, dir, ps[i])
			if err := VerifySnapshotFile(e.fs, dir, testGroup, ps[i], nil); err != nil {
				t.Fatalf("up to %d: %v", index, err)
			}
		}
		l, rec, err := List(e.fs, dir).Open(Options{Group: testGroup, SegmentBytes: 2000, ControlBytes: 1000, SameBoot: true}, index)
		if err != nil {
			t.Fatalf("open the copy up to %d: %v", index, err)
		}
		if rec.LastIndex != index {
			t.Errorf("the copy up to %d ends with %d", index, rec.LastIndex)
		}
		want, _ := e.l.stateAfter(index)
		got, err := l.stateAfter(index)
		got.Timestamp = want.Timestamp // not known after a cut to an empty segment
		if err != nil || got != want {
			t.Errorf("position at %d: %+v (%v), want %+v", index, got, err, want)
		}
		// The next entry must fit.
		if index < 60 && index >= 30 {
			es, err := e.l.Entries(index+1, index+2, 1<<20)
			if err != nil || len(es) == 0 {
				t.Fatalf("entry %d: %v", index+1, err)
			}
			w, err := l.Append(es[:1])
			if err != nil {
				t.Fatalf("place %d behind the copy: %v", index+1, err)
			}
			if err := w.Do(); err != nil {
				t.Fatal(err)
			}
			w.Release()
		}
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
		l.o.Handles.Close()
	}
	if _, err := e.l.SnapshotFiles(61); !errors.Is(err, ErrOutOfRange) {
		t.Errorf("pieces behind the end: %v", err)
	}
	if err := e.l.Close(); err != nil {
		t.Fatal(err)
	}
}

// TestVerifyPieceDetects flips every byte of a piece.
func TestVerifyPieceDetects(t *testing.T) {
	rng := rand.New(rand.NewPCG(3, 4))
	e := newEnv(t, Options{})
	e.put(record.Entry{Index: 1, Term: 1, Data: nil}, record.Entry{Index: 2, Term: 1, Data: recordtest.RandomBatch(rng, 0, 5, 3, 40)},
		record.Entry{Index: 3, Term: 1, Data: record.AppendControl(nil, record.KindCommands, recordtest.Payload(rng, 21))})
	e.l.Applied(3)
	ps, err := e.l.SnapshotFiles(3)
	if err != nil || len(ps) != 1 {
		t.Fatalf("%d pieces: %v", len(ps), err)
	}
	copyPiece(t, e.fs, testDir, "copy", ps[0])
	name := filepath.Join("copy", ps[0].Name())
	f, err := e.fs.OpenFile(name, os.O_RDWR)
	if err != nil {
		t.Fatal(err)
	}
	var b [1]byte
	for at := range ps[0].Length {
		if _, err := f.ReadAt(b[:], at); err != nil && at != ps[0].Length-1 {
			t.Fatal(err)
		}
		b[0] ^= 0x10
		if _, err := f.WriteAt(b[:], at); err != nil {
			t.Fatal(err)
		}
		var bad *VerifyError
		if err := VerifySnapshotFile(e.fs, "copy", testGroup, ps[0], nil); !errors.As(err, &bad) {
			t.Errorf("byte %d: %v", at, err)
		}
		b[0] ^= 0x10
		if _, err := f.WriteAt(b[:], at); err != nil {
			t.Fatal(err)
		}
	}
	stopped := errors.New("stopped")
	if err := VerifySnapshotFile(e.fs, "copy", testGroup, ps[0], func() error { return stopped }); !errors.Is(err, stopped) {
		t.Errorf("stopped: %v", err)
	}
	short := ps[0]
	short.Length++
	var bad *VerifyError
	if err := VerifySnapshotFile(e.fs, "copy", testGroup, short, nil); !errors.As(err, &bad) {
		t.Errorf("short file: %v", err)
	}
	if err := e.l.Close(); err != nil {
		t.Fatal(err)
	}
	e.o.Handles.Close()
}
