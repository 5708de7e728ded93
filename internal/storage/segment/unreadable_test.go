package segment

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"syscall"
	"testing"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/record"
)

// withBadPage fails reads of one page of a file until a write covers it. A write to a part of it fails, as it does on Linux.
func withBadPage(fs vfs.FS, file string, page int64) vfs.FS {
	from, to, bad := page*record.PageSize, (page+1)*record.PageSize, true
	return vfs.NewFaulty(fs, func(op vfs.Op) error {
		end := op.Off + int64(op.Len)
		switch {
		case !bad || op.Name != file || op.Off >= to || end <= from:
		case op.Kind == vfs.OpWrite && op.Off <= from && end >= to:
			bad = false
		case op.Kind == vfs.OpRead, op.Kind == vfs.OpWrite:
			return syscall.EIO
		}
		return nil
	})
}

// closedLog is a flushed log of a sealed and an active segment, each of several pages.
func closedLog(t *testing.T) (*env, []record.Entry) {
	e := newEnv(t, Options{SegmentBytes: 40_000})
	all := e.append(rand.New(rand.NewPCG(4, 4)), 1, 70, 1, 1200)
	if err := errors.Join(e.l.Sync(), e.l.Close()); err != nil {
		t.Fatal(err)
	}
	e.o.Handles = nil
	return e, all
}

func TestUnreadablePageIsRepaired(t *testing.T) {
	t.Parallel()
	e, all := closedLog(t)
	for i, s := range e.l.Segments() {
		// Not the first page of the log, which tells where it starts, nor its end: see TestUnreadableEndIsNotCut.
		for page := int64(1 - i); page < s.FileBytes/record.PageSize-1; page++ {
			fs, o := withBadPage(e.fs.KillClone(), s.File, page), e.o
			o.SkipCorrupt = true
			o.AwaitsRepair = true
			l, _, err := List(fs, testDir).Open(o, 0)
			if err != nil {
				t.Fatalf("segment %d, page %d: %v", i, page, err)
			}
			lost := unreadable(t, l, all)
			found := repairFrom(t, l, fs, e.fs)
			if len(found) != 1 || len(lost) == 0 || lost[0] != found[0].Offset || lost[len(lost)-1] != found[0].NextOffset-1 {
				t.Fatalf("segment %d, page %d: offsets %v cannot be read, found %+v", i, page, lost, found)
			}
			if lost := unreadable(t, l, all); len(lost) > 0 || !bytes.Equal(fileOf(t, fs, s.File), fileOf(t, e.fs, s.File)) {
				t.Fatalf("segment %d, page %d: not repaired, offsets %v cannot be read", i, page, lost)
			}
		}
	}
}

// A read error may be transient. Recovery does not take it for a torn write, even after a power loss.
func TestUnreadableEndIsNotCut(t *testing.T) {
	t.Parallel()
	e, all := closedLog(t)
	s := e.l.Segments()[1]
	for _, page := range []int64{0, s.FileBytes / record.PageSize} {
		fs := e.fs.KillClone()
		if err := fs.Remove(e.l.active().path + indexSuffix); err != nil { // nothing says that the end was flushed
			t.Fatal(err)
		}
		if _, damage := outcome(t, withBadPage(fs, s.File, page), e.o, 0, all); damage == nil || !errors.Is(damage, syscall.EIO) {
			t.Errorf("page %d: %v", page, damage)
		}
		if last, damage := outcome(t, fs, e.o, 0, all); last != s.LastIndex || damage != nil {
			t.Errorf("page %d is readable again: last index %d, %v", page, last, damage)
		}
	}
}

func TestUnreadableIndexIsRebuilt(t *testing.T) {
	t.Parallel()
	e, all := closedLog(t)
	fs := withoutIndexes(e.fs, "")
	if last, damage := outcome(t, fs, e.o, 0, all); last != uint64(len(all)) || damage != nil {
		t.Errorf("last index %d, %v", last, damage)
	}
}
