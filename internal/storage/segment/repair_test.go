package segment

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/testkit/recordtest"
)

// repairFrom mends all that Inspect finds, with the bytes of another replica.
func repairFrom(t *testing.T, l *Log, fs, other vfs.FS) (damaged []CorruptRange) {
	t.Helper()
	for _, s := range l.Segments() {
		found, err := l.Inspect(s.File, nil)
		if err != nil {
			t.Fatalf("inspect %s: %v", s.File, err)
		}
		for _, d := range found {
			source := copyStretch(t, fs, other, d)
			if err := d.Repair(fs, source); err != nil {
				t.Fatalf("repair %+v: %v", d, err)
			}
		}
		damaged = append(damaged, found...)
	}
	return damaged
}

// copyStretch fetches what a damage asks for.
func copyStretch(t *testing.T, fs, other vfs.FS, d CorruptRange) string {
	t.Helper()
	from, err := other.OpenFile(d.File, os.O_RDONLY)
	if err != nil {
		t.Fatal(err)
	}
	defer from.Close()
	const name = testDir + "/source"
	to, err := fs.Create(name)
	if err != nil {
		t.Fatal(err)
	}
	defer to.Close()
	b := make([]byte, d.To-d.From)
	if n, err := from.ReadAt(b, d.From); n < len(b) && !errors.Is(err, io.EOF) {
		t.Fatal(err)
	}
	if _, err := to.WriteAt(b, d.From); err != nil {
		t.Fatal(err)
	}
	return name
}

// TestRepairFlippedBits flips a bit in every byte of every segment. The log
// opens all the same and serves what is whole of it, and with the bytes of
// another replica it is what it was.
func TestRepairFlippedBits(t *testing.T) {
	e, all := damaged(t)
	segs := e.l.Segments()
	lastStart := segs[2].FileBytes - record.StoredLength(all[len(all)-1].Data)
	for _, verified := range []uint64{0, segs[2].LastIndex} {
		t.Run(fmt.Sprint("verified=", verified), func(t *testing.T) {
			o := e.o
			o.SameBoot = true
			for si, s := range segs {
				for off := int64(0); off < s.FileBytes; off += int64(7 * every(7)) {
					if si == 2 && off >= lastStart {
						continue // a torn end, or nothing behind that says what was there
					}
					at := fmt.Sprintf("%s byte %d", s.File, off)
					fs := e.fs.KillClone()
					fs.Corrupt(s.File, off, 1<<(off%8))
					o.Handles, o.Cache, o.SkipCorrupt = nil, nil, true
					l, rec, err := List(fs, testDir).Open(o, verified)
					if err != nil {
						t.Fatalf("%s: %v", at, err)
					}
					if l.LastIndex() != segs[2].LastIndex || l.NextOffset() != segs[2].NextOffset {
						t.Fatalf("%s: the log ends with index %d and offset %d", at, l.LastIndex(), l.NextOffset())
					}
					lost := unreadable(t, l, all)
					found := repairFrom(t, l, fs, e.fs)
					if len(found) != 1 {
						t.Fatalf("%s: %d damages: %+v", at, len(found), found)
					}
					if d := found[0]; d.From > off || d.To <= off {
						t.Fatalf("%s: damage from %d to %d", at, d.From, d.To)
					}
					for _, offset := range lost {
						if offset < found[0].Offset || offset >= found[0].NextOffset {
							t.Fatalf("%s: offset %d cannot be read, the damage has %d to %d; passed over %v",
								at, offset, found[0].Offset, found[0].NextOffset, rec.Corrupt)
						}
					}
					if lost := unreadable(t, l, all); len(lost) > 0 {
						t.Fatalf("%s: offsets %v cannot be read after the repair", at, lost)
					}
					if err := l.Close(); err != nil {
						t.Fatal(err)
					}
					o.SkipCorrupt = false
					if last, damage := outcome(t, fs.CrashClone(1), o, verified, all); last != segs[2].LastIndex || damage != nil {
						t.Fatalf("%s: after the repair the log ends with %d, %v", at, last, damage)
					}
				}
			}
		})
	}
}

// TestRepairCutFile mends a sealed segment whose end is missing: its index tells
// how long it was.
func TestRepairCutFile(t *testing.T) {
	e, all := damaged(t)
	s := e.l.Segments()[1]
	for size := int64(record.SegmentHeaderSize); size < s.FileBytes; size += 97 {
		fs := e.fs.KillClone()
		f, err := fs.OpenFile(s.File, os.O_RDWR)
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(f.Truncate(size), f.Sync(), f.Close()); err != nil {
			t.Fatal(err)
		}
		o := e.o
		o.SameBoot, o.SkipCorrupt, o.Handles, o.Cache = true, true, nil, nil
		l, _, err := List(fs, testDir).Open(o, 0)
		if err != nil {
			t.Fatalf("cut at %d: %v", size, err)
		}
		if lost := unreadable(t, l, all); len(lost) == 0 {
			t.Fatalf("cut at %d: everything can be read", size)
		}
		repairFrom(t, l, fs, e.fs)
		if lost := unreadable(t, l, all); len(lost) > 0 {
			t.Fatalf("cut at %d: offsets %v cannot be read after the repair", size, lost)
		}
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// unreadable returns the offsets that Read refuses, and checks all others.
func unreadable(t *testing.T, l *Log, all []record.Entry) (lost []uint64) {
	t.Helper()
	var want []recordtest.Message
	for _, e := range all {
		if record.IsData(e.Data) {
			want = append(want, recordtest.Messages(e.Data)...)
		}
	}
	var buf consumer
	defer buf.Release()
	for next := uint64(0); next < l.NextOffset(); next++ {
		buf.Release()
		err := buf.read(l, next, 1, 1<<20, ^uint64(0))
		var damage *record.CorruptionError
		if errors.As(err, &damage) {
			lost = append(lost, next)
			continue
		}
		if err != nil {
			t.Fatal(err)
		}
		got, err := parseRead(&buf)
		if err == nil {
			err = recordtest.SameMessages(got, want[next:next+1])
		}
		if err != nil {
			t.Fatalf("offset %d: %v", next, err)
		}
	}
	return lost
}

// TestRepairTakesOnlyWhatWasThere offers the bytes of another history, damaged
// ones and those of another place.
func TestRepairTakesOnlyWhatWasThere(t *testing.T) {
	e, all := damaged(t)
	other, _ := damaged(t)
	s := e.l.Segments()[1]
	fs := e.fs.KillClone()
	fs.Corrupt(s.File, s.FileBytes/2, 4)
	o := e.o
	o.Handles, o.Cache = nil, nil
	l, _, err := List(fs, testDir).Open(o, 0)
	if err != nil {
		t.Fatal(err)
	}
	found, err := l.Inspect(s.File, nil)
	if err != nil || len(found) != 1 {
		t.Fatalf("%d damages, %v", len(found), err)
	}
	d := found[0]
	damagedToo := e.fs.KillClone()
	damagedToo.Corrupt(s.File, d.To-1, 1)
	shifted := d
	shifted.File = e.l.Segments()[0].File
	for name, try := range map[string]func() string{
		"damaged in the same place": func() string { return copyStretch(t, fs, damagedToo, d) },
		"another segment":           func() string { return copyStretch(t, fs, e.fs, shifted) },
		"another history": func() string {
			f, err := other.fs.OpenFile(s.File, os.O_RDWR)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := f.WriteAt(make([]byte, record.HeaderSize), d.From); err != nil {
				t.Fatal(err)
			}
			return copyStretch(t, fs, other.fs, d)
		},
	} {
		before := fileOf(t, fs, s.File)
		var bad *VerifyError
		if err := d.Repair(fs, try()); !errors.As(err, &bad) {
			t.Errorf("%s: %v", name, err)
		}
		if !slices.Equal(fileOf(t, fs, s.File), before) {
			t.Errorf("%s: the segment was changed", name)
		}
	}
	if err := d.Repair(fs, copyStretch(t, fs, e.fs, d)); err != nil {
		t.Fatal(err)
	}
	if lost := unreadable(t, l, all); len(lost) > 0 {
		t.Errorf("offsets %v cannot be read", lost)
	}
}

func fileOf(t *testing.T, fs vfs.FS, name string) []byte {
	t.Helper()
	b, err := vfs.ReadFile(fs, name, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// TestRepairBeforeMemory damages the last record that is read from its file, for every place at which the entries in memory can begin. No
// record behind it says what it was: those may be damaged too, or not written yet.
func TestRepairBeforeMemory(t *testing.T) {
	_, all := damaged(t)
	for _, how := range []string{"evicted", "appended since", "cut back"} {
		for n := 1; n < len(all); n++ {
			e := newEnv(t, Options{SegmentBytes: 3000})
			e.put(all[:n]...)
			last, offset := e.l.items[n-1], e.l.NextOffset()
			if how != "appended since" {
				e.put(all[n:]...)
			}
			e.l.Applied(uint64(n))
			e.l.Evict()
			if how == "cut back" {
				e.reopen(0)
			}
			if how != "evicted" {
				e.put(all[n:]...)
			}
			other := e.fs.KillClone()
			e.fs.Corrupt(last.s.path+logSuffix, last.pos()+offControlIndex, 1)
			found := repairFrom(t, e.l, e.fs, other)
			if len(found) != 1 || found[0].Index != uint64(n) || found[0].NextIndex != uint64(n+1) || found[0].NextOffset != offset {
				t.Fatalf("%s, entry %d before offset %d is damaged, and found is %+v", how, n, offset, found)
			}
			if lost := unreadable(t, e.l, all); len(lost) > 0 {
				t.Fatalf("%s, entry %d: offsets %v cannot be read after the repair", how, n, lost)
			}
		}
	}
}

// TestRepairOfChangedLog has a new leader replace the damaged entry while the old bytes are on their way, or the log closed for another.
func TestRepairOfChangedLog(t *testing.T) {
	for name, change := range map[string]func(e *env, rng *rand.Rand){
		"cut": func(e *env, rng *rand.Rand) {
			e.put(record.Entry{Index: 4, Term: 2, Data: recordtest.RandomBatch(rng, 3, 50, 1, 100)})
		},
		"closed": func(e *env, _ *rand.Rand) { e.reopen(0) },
	} {
		for _, when := range []string{"inspection", "repair"} {
			rng := rand.New(rand.NewPCG(1, 1))
			e := newEnv(t, Options{})
			e.append(rng, 1, 5, 1, 100)
			file, at := e.l.Segments()[0].File, e.l.items[3].pos()
			e.reopen(0)
			other := e.fs.KillClone()
			e.fs.Corrupt(file, at+record.HeaderSize+frameHeaderSize, 1)
			var want []byte
			meanwhile := func(now string) {
				if now == when {
					if name == "closed" {
						e.fs.Corrupt(file, at+record.HeaderSize+frameHeaderSize, 1) // whole again, to be opened
					}
					change(e, rng)
					want = fileOf(t, e.fs, file)
				}
			}
			found, err := e.l.Inspect(file, func() error { meanwhile("inspection"); return nil })
			if err == nil && len(found) == 1 {
				meanwhile("repair")
				err = found[0].Repair(e.fs, copyStretch(t, e.fs, other, found[0]))
			}
			if same := slices.Equal(fileOf(t, e.fs, file), want); !errors.Is(err, ErrChanged) || !same {
				t.Errorf("%s during the %s: %v; the file is as it was: %v", name, when, err, same)
			}
		}
	}
}

// TestCutWaitsForRepair: a cut that is placed while the old bytes are being written must not reach the file before them.
func TestCutWaitsForRepair(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	e := newEnv(t, Options{})
	want := e.append(rng, 1, 4, 1, 100)
	file, at := e.l.Segments()[0].File, e.l.items[3].pos()
	e.reopen(0)
	other := e.fs.KillClone()
	e.fs.Corrupt(file, at+offIndex, 1)
	found, err := e.l.Inspect(file, nil)
	if err != nil || len(found) != 1 {
		t.Fatal(found, err)
	}
	want[3] = record.Entry{Index: 4, Term: 2, Data: recordtest.RandomBatch(rng, 3, 50, 1, 100)}
	written := make(chan struct{})
	fs := vfs.NewFaulty(e.fs, func(op vfs.Op) error {
		if op.Kind == vfs.OpWrite {
			go func() {
				defer close(written)
				e.put(want[3])
			}()
			select {
			case <-written:
			case <-time.After(100 * time.Millisecond): // it waits, as it has to
			}
		}
		return nil
	})
	if err := found[0].Repair(fs, copyStretch(t, e.fs, other, found[0])); err != nil {
		t.Fatal(err)
	}
	<-written
	e.reopen(0)
	got, err := allEntries(e.l, 1)
	if err := errors.Join(err, sameEntries(got, want)); err != nil {
		t.Fatal(err)
	}
}

// TestRepairTwoPlaces damages any two headers, or a header and a body behind it. Behind the first the offsets may not be known. The log
// opens all the same, whichever terms begin in the damage.
func TestRepairTwoPlaces(t *testing.T) {
	rng := rand.New(rand.NewPCG(2, 2))
	e := newEnv(t, Options{SegmentBytes: 1500})
	var all []record.Entry
	for term := uint64(1); len(e.l.Segments()) < 2 || e.l.Segments()[1].FileBytes < 500; term++ {
		c := record.Entry{Index: e.l.LastIndex() + 1, Term: term,
			Data: record.AppendControl(nil, record.KindCommands, recordtest.Payload(rng, 48))}
		e.put(c)
		all = append(append(all, c), e.append(rng, term, 1, 1, 100)...)
	}
	s, items := e.l.Segments()[0], slices.Clone(e.l.items)
	if err := errors.Join(e.l.Sync(), e.l.Close()); err != nil {
		t.Fatal(err)
	}
	for i, first := range items[:s.LastIndex] {
		for _, second := range items[i+1 : s.LastIndex] {
			for _, at := range []int64{second.pos() + offControlIndex, second.st.Pos - 1} {
				fs, o := e.fs.KillClone(), e.o
				fs.Corrupt(s.File, first.pos()+offControlIndex, 1)
				fs.Corrupt(s.File, at, 1)
				o.Handles, o.Cache, o.SkipCorrupt, o.SameBoot = nil, nil, true, true
				l, _, err := List(fs, testDir).Open(o, s.LastIndex)
				if err != nil {
					t.Fatalf("entries %d and %d: %v", first.st.Index, second.st.Index, err)
				}
				repairFrom(t, l, fs, e.fs)
				if lost := unreadable(t, l, all); len(lost) > 0 {
					t.Fatalf("entries %d and %d: offsets %v cannot be read after the repair", first.st.Index, second.st.Index, lost)
				}
			}
		}
	}
}

// TestDamageAtIndexEntry damages the record at which readers of those behind it begin.
func TestDamageAtIndexEntry(t *testing.T) {
	for _, segmentBytes := range []int64{200 << 10, 1 << 20} { // sealed, active
		e := newEnv(t, Options{SegmentBytes: segmentBytes})
		all := e.append(rand.New(rand.NewPCG(1, 1)), 1, 200, 1, 1000)
		e.l.Applied(200)
		e.l.Evict()
		entries, err := e.l.indexOf(e.l.segs[0])
		if err != nil {
			t.Fatal(err)
		}
		at := entries[1]
		e.fs.Corrupt(e.l.Segments()[0].File, int64(at.Pos)+offIndex, 1)
		behind := all[at.Index+1:][:1]
		if got, err := e.l.Entries(behind[0].Index, behind[0].Index+1, 1); err != nil || sameEntries(got, behind) != nil {
			t.Errorf("segments of %d bytes: the entry behind the damage: %v", segmentBytes, err)
		}
		if lost := unreadable(t, e.l, all); !slices.Equal(lost, []uint64{uint64(at.Offset)}) {
			t.Errorf("segments of %d bytes: offset %d is damaged, and %v cannot be read", segmentBytes, at.Offset, lost)
		}
	}
}
