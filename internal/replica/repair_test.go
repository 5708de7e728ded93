package replica

import (
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/replica/membership"
	"github.com/whippetmq/whippet/internal/replica/snapshot"
	"github.com/whippetmq/whippet/internal/storage/reader"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/storage/segment"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

// untouched checks that a replica was mended where it was: nothing was set aside or copied whole.
func untouched(t *testing.T, n *member) {
	t.Helper()
	if _, err := n.fs.Stat(filepath.Join(n.g.cfg.Dir, snapshot.QuarantineName)); !vfs.IsNotExist(err) {
		t.Errorf("node %d: the files were set aside (%v)", n.id, err)
	}
	if n.g.Suspect() {
		t.Errorf("node %d is suspect", n.id)
	}
}

// middle is where a byte is damaged that is neither in the first record nor in the last.
func middle(s segment.Info) int64 { return s.FileBytes / 2 }

// TestDamageIsMended damages a byte of a follower's log while it is down: in a header, in a body, in a place that it reads at
// its start and in one that it does not.
func TestDamageIsMended(t *testing.T) {
	for _, tt := range []struct {
		name string
		hurt func(n *member, segs []segment.Info) (file string, at int64)
	}{
		{"header of the first segment", func(_ *member, segs []segment.Info) (string, int64) { return segs[0].File, 20 }},
		{"header of a sealed segment", func(_ *member, segs []segment.Info) (string, int64) { return segs[1].File, 40 }},
		{"first record", func(_ *member, segs []segment.Info) (string, int64) { return segs[0].File, 64 + 100 }},
		{"middle of a sealed segment", func(_ *member, segs []segment.Info) (string, int64) { return segs[1].File, middle(segs[1]) }},
		{"first record of the last segment", func(_ *member, segs []segment.Info) (string, int64) { return segs[len(segs)-1].File, 64 + 8 }},
		{"body in the last segment", func(_ *member, segs []segment.Info) (string, int64) { return segs[len(segs)-1].File, 64 + 256 + 60 }},
	} {
		runInVirtualTime(t, tt.name, func(t *testing.T) {
			d := newDoubtCluster(t, 3, withData(16<<10, 1000))
			f := &filler{t: t, c: d.cluster}
			l := d.leader()
			f.send(200, 500)
			d.waitEqual(upTo(f.next))
			victim := d.others(l)[0]
			segs := victim.g.Log().Segments()
			if last := segs[len(segs)-1]; last.LastIndex < last.FirstIndex+3 {
				f.send(5, 500)
				d.waitEqual(upTo(f.next))
				segs = victim.g.Log().Segments()
			}
			d.kill(victim)
			file, at := tt.hurt(victim, segs)
			hurtFile(t, victim.fs, file, at)
			d.boot(victim)
			f.send(5, 10)
			d.waitEqual(upTo(f.next))
			readAll(t, victim, f.next)
			untouched(t, victim)
			sameFiles(t, l, victim)
			// With what it has it can lead.
			d.kill(l)
			f.send(5, 10)
		})
	}
}

// readAll reads every message of a replica as a consumer does, and has damage mended that it meets.
func readAll(t *testing.T, n *member, count uint64) {
	t.Helper()
	var buf reader.Result
	defer buf.Release()
	for next := uint64(0); next < count; {
		buf.Release()
		err := ReadLog(n.g.Log(), &buf, next, 100, 1<<20, count)
		if err != nil {
			if err = n.g.Repair(t.Context(), err); err != nil {
				t.Fatalf("node %d, offset %d: %v", n.id, next, err)
			}
			buf.Release()
			if err = ReadLog(n.g.Log(), &buf, next, 100, 1<<20, count); err != nil {
				t.Fatalf("node %d, offset %d, after the repair: %v", n.id, next, err)
			}
		}
		if buf.Count == 0 {
			t.Fatalf("node %d has no message at offset %d", n.id, next)
		}
		next = buf.Last + 1
	}
}

// TestTwoDamagedReplicas damages two replicas in different places while the third lacks the newest entries: together they
// still have everything.
func TestTwoDamagedReplicas(t *testing.T) {
	runInVirtualTime(t, "opened at once", func(t *testing.T) { damageTwo(t, newDoubtCluster(t, 3, withData(64<<10, 1000))) })
	runInVirtualTime(t, "opened at the second try", func(t *testing.T) {
		d := newDoubtCluster(t, 3, withData(64<<10, 1000))
		tune, failed := d.tune, new(atomic.Int32)
		d.tune = func(cfg *Config) {
			tune(cfg)
			mended := new(atomic.Bool)
			cfg.FS = vfs.NewFaulty(cfg.FS, func(op vfs.Op) error {
				if filepath.Base(op.Name) == snapshot.RepairName && op.Kind == vfs.OpRemove {
					mended.Store(true)
				} else if op.Kind == vfs.OpList && mended.CompareAndSwap(true, false) {
					failed.Add(1)
					return errors.New("too many open files")
				}
				return nil
			})
		}
		damageTwo(t, d)
		if failed.Load() < 2 {
			t.Errorf("%d mended logs could not be opened", failed.Load())
		}
	})
}

func damageTwo(t *testing.T, d *doubtCluster) {
	t.Helper()
	f := &filler{t: t, c: d.cluster}
	l := d.leader()
	f.send(20, 300)
	d.waitEqual(upTo(f.next))
	behind := d.others(l)[0]
	d.kill(behind)
	f.send(100, 300)
	both := d.others(behind)
	waitFor(t, "both to have everything", func() bool {
		return slices.Equal(both[0].m.list(), upTo(f.next)) && slices.Equal(both[1].m.list(), upTo(f.next))
	})
	last := both[0].g.Log().Segments()
	size := last[len(last)-1].FileBytes
	for i, n := range both {
		d.kill(n)
		// In headers, not far from the end, so that neither log can be opened as it is.
		hurtFile(t, n.fs, last[len(last)-1].File, size-int64(4+5*i)*(256+48+8+300)+100)
	}
	for _, n := range append(both, behind) {
		d.boot(n)
	}
	f.send(5, 10)
	d.waitEqual(upTo(f.next))
	for _, n := range both {
		untouched(t, n)
	}
}

// TestDamagedEnd damages the header of the newest entry, behind which nothing says what was there.
func TestDamagedEnd(t *testing.T) { inVirtualTime(t, testDamagedEnd) }

func testDamagedEnd(t *testing.T) {
	d := newDoubtCluster(t, 3, func(gc *GroupConfig) { withData(64<<10, 1000)(gc); gc.Persisted = true })
	f := &filler{t: t, c: d.cluster}
	l := d.leader()
	f.send(60, 300)
	d.waitEqual(upTo(f.next))
	victim := d.others(l)[0]
	s := victim.g.Log().Segments()[0]
	d.kill(victim)
	hurtFile(t, victim.fs, s.File, s.FileBytes-(256+48+8+300)+100)
	d.boot(victim)
	f.send(5, 10)
	d.waitEqual(upTo(f.next))
	if _, err := victim.fs.Stat(filepath.Join(victim.g.cfg.Dir, snapshot.QuarantineName)); !vfs.IsNotExist(err) {
		t.Errorf("the whole log was set aside: %v", err)
	}
}

// TestNobodyHasIt damages what the others have deleted meanwhile: the replica is filled anew, and what is whole of it is used.
func TestNobodyHasIt(t *testing.T) { inVirtualTime(t, testNobodyHasIt) }

func testNobodyHasIt(t *testing.T) {
	d, f, victim := filledCluster(t, 50, 100)
	s := victim.g.Log().Segments()[0]
	d.kill(victim)
	hurtFile(t, victim.fs, s.File, 64+20)
	f.send(300, 500)
	f.trimmed(s.LastIndex)
	d.boot(victim)
	f.send(5, 10)
	d.waitEqual(upTo(f.next))
}

// A suspended replica applies no membership change, so its configuration names a removed replica for ever.
func TestRepairDoesNotWaitForRemovedReplicas(t *testing.T) {
	for _, how := range []string{"dead", "unassigned"} {
		t.Run(how, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				d := newDoubtCluster(t, 5, withData(16<<10, 100))
				f := &filler{t: t, c: d.cluster}
				f.send(50, 500)
				d.waitEqual(upTo(f.next))
				followers := d.others(d.leader())
				victim, removed := followers[0], followers[1]
				s := victim.g.Log().Segments()[0]
				d.kill(victim)
				hurtFile(t, victim.fs, s.File, 64+20)
				f.send(300, 500)
				f.trimmed(s.LastIndex)
				d.kill(removed)
				d.nodes = d.others(removed)
				d.boot(victim)
				assignment := membership.Assignment{Dead: []uint64{removed.id}}
				if how == "unassigned" {
					ids := slices.DeleteFunc([]uint64{1, 2, 3, 4, 5}, func(id uint64) bool { return id == removed.id })
					assignment = membership.Assignment{Epoch: 1, Voters: ids, Replicas: ids}
				}
				if err := victim.g.Mover().Assign(assignment); err != nil {
					t.Fatal(err)
				}
				f.send(5, 10)
				d.waitEqual(upTo(f.next))
			})
		})
	}
}

// loseOldest deletes the oldest file of the first node, and the others lose power, with the last values that were sent.
func (d *doubtCluster) loseOldest(f *filler, kept, lost int) {
	t := d.t
	t.Helper()
	victim, others := d.nodes[0], d.nodes[1:]
	f.send(kept, 1000)
	d.waitEqual(upTo(f.next))
	var left []*vfs.Mem // after the loss of power
	for _, n := range others {
		left = append(left, n.fs.KillClone())
	}
	f.send(lost, 1000)
	d.waitEqual(upTo(f.next))
	oldest := victim.g.Log().Segments()[0].File
	for i, n := range others {
		d.powerOff(n, 0)
		n.fs = left[i]
	}
	closeHost(t, victim.h) // in order: it knows at its start that all it has is committed
	if err := victim.fs.Remove(oldest); err != nil {
		t.Fatal(err)
	}
	d.boot(victim)
	if !victim.g.Damaged() {
		t.Fatal("it has not missed the file")
	}
	for _, n := range others {
		d.boot(n)
	}
}

// TestStandIn: no leader would fill the replica, and none is elected without its word. Where the others have lost the end of the log, it
// has the only copy of that.
func TestStandIn(t *testing.T) {
	for name, more := range map[string]int{"equal logs": 0, "the longest log": 5} {
		runInVirtualTime(t, name, func(t *testing.T) {
			d := newDoubtCluster(t, 3, withData(16<<10, 1000))
			f := &filler{t: t, c: d.cluster}
			victim := d.nodes[0]
			d.loseOldest(f, 50, more)
			waitFor(t, "the file", func() bool { return victim.g.Log().CheckStart() == nil })
			d.waitEqual(upTo(f.next))
			for _, n := range d.nodes {
				if first := n.g.Log().Segments()[0].BaseOffset; first != 0 {
					t.Errorf("node %d begins at offset %d", n.id, first)
				}
			}
		})
	}
}

// TestStandInIsNotCopied: the others have nothing but the first messages, which it lacks. A copy of it would delete those, also after a
// restart, when it does not know yet that it only stands in.
func TestStandInIsNotCopied(t *testing.T) { inVirtualTime(t, testStandInIsNotCopied) }

func testStandInIsNotCopied(t *testing.T) {
	d := newDoubtCluster(t, 3, withData(16<<10, 1000))
	f := &filler{t: t, c: d.cluster}
	victim, others := d.nodes[0], d.nodes[1:]
	d.loseOldest(f, 5, 50)
	var lines countedLines
	tune := d.tune
	d.tune = func(cfg *Config) {
		tune(cfg)
		cfg.Logger = slog.New(slog.NewTextHandler(&lines, nil))
	}
	waitFor(t, "it to lead", func() bool { return victim.g.Status().Role == Leader })
	waitFor(t, "its first entry", func() bool { return victim.g.Log().LastIndex() > victim.g.Status().Applied })
	closeHost(t, victim.h)
	d.boot(victim)
	waitFor(t, "copies to be refused", func() bool { return lines.with("failed to prepare a snapshot") > 2 })
	for _, n := range others {
		if first := n.g.Log().Segments()[0].BaseOffset; first != 0 {
			t.Errorf("node %d begins at offset %d", n.id, first)
		}
	}
}

// TestDamageMetByTheLeader damages entries that a leader has to send to a follower. The log says which partition is damaged, and
// does not call it a fault of the program.
func TestDamageMetByTheLeader(t *testing.T) { inVirtualTime(t, testDamageMetByTheLeader) }

func testDamageMetByTheLeader(t *testing.T) {
	d := newDoubtCluster(t, 3, func(gc *GroupConfig) {
		withData(64<<10, 1000)(gc)
		gc.Labels = []any{"partition", 7}
	})
	var lines countedLines
	tune := d.tune
	d.tune = func(cfg *Config) {
		tune(cfg)
		cfg.Logger = slog.New(slog.NewTextHandler(&lines, nil))
	}
	f := &filler{t: t, c: d.cluster}
	l := d.leader()
	f.send(10, 300)
	d.waitEqual(upTo(f.next))
	behind := d.others(l)[0]
	d.kill(behind)
	f.send(100, 300)
	// After a restart nothing of it is in memory.
	for _, n := range d.others(behind) {
		d.kill(n)
		hurtFile(t, n.fs, n.g.Log().Segments()[0].File, 64+int64(20+10*n.id)*(256+48+8+300)+280)
	}
	for _, n := range d.others(behind) {
		d.boot(n)
	}
	d.boot(behind)
	d.waitEqual(upTo(f.next)) // a leader that meets damage mends it first, and cannot say then what became of new requests
	f.send(5, 10)
	d.waitEqual(upTo(f.next))
	if lines.with("invariant") > 0 || lines.with("repaired a corrupt") == 0 || lines.with("repaired a corrupt") > lines.with("partition=7") {
		t.Errorf("%d lines on a broken invariant, %d on what was mended, %d with the partition",
			lines.with("invariant"), lines.with("repaired a corrupt"), lines.with("partition=7"))
	}
}

// TestDamageOfASoleVoter is not mended by anybody: the rest is served, and the log goes on.
func TestDamageOfASoleVoter(t *testing.T) {
	const size = 256 + 48 + 8 + 100
	for _, tt := range []struct {
		name string
		at   int64
		kill bool
		lost uint64 // values that are not applied again
	}{
		{"header of the segment", 20, false, 0},
		{"header of a message that a checkpoint covers", 64 + 64 + 5*size + 10, false, 0},
		{"body of a message that is applied again", 64 + 64 + 5*size + 290, true, 1},
		{"header of a message that is applied again", 64 + 64 + 5*size + 10, true, 1},
	} {
		runInVirtualTime(t, tt.name, func(t *testing.T) {
			fs := vfs.NewMem(1)
			h := openHost(t, testConfig(fs))
			m := &listMachine{t: t}
			gc := groupConfig(5, m)
			withData(64<<10, 1000)(&gc)
			g := startGroup(t, h, gc)
			send := func(from, to uint64) {
				for v := from; v <= to; v++ {
					c := newCommand(v)
					c.pad = 100
					if err := g.Submit(t.Context(), c); err != nil {
						t.Fatal(err)
					}
					if err := c.wait(t); err != nil {
						t.Fatal(err)
					}
				}
			}
			send(1, 20)
			name := g.Log().Segments()[0].File
			if tt.kill {
				killed := fs.KillClone()
				closeHost(t, h)
				fs = killed
			} else {
				closeHost(t, h)
			}
			hurtFile(t, fs, name, tt.at)
			h = openHost(t, testConfig(fs))
			m = &listMachine{t: t}
			gc = groupConfig(5, m)
			withData(64<<10, 1000)(&gc)
			g = startGroup(t, h, gc)
			send(21, 25)
			if got := uint64(len(m.list())); got != 25-tt.lost {
				t.Errorf("%d values: %v", got, m.list())
			}
			if next := g.Log().NextOffset(); next != 25 {
				t.Errorf("next offset %d", next)
			}
			refused := 0
			var buf reader.Result
			for offset := range uint64(25) {
				buf.Release()
				var damage *record.CorruptionError
				if err := ReadLog(g.Log(), &buf, offset, 1, 1<<20, 25); errors.As(err, &damage) {
					refused++
					if err := g.Repair(t.Context(), err); !errors.Is(err, ErrNoCopy) {
						t.Errorf("repair: %v", err)
					}
				} else if err != nil || buf.First != offset {
					t.Errorf("offset %d: %d, %v", offset, buf.First, err)
				}
			}
			buf.Release()
			if want := min(1, int(tt.at)/65); refused != want {
				t.Errorf("%d messages cannot be read, want %d", refused, want)
			}
			closeHost(t, h)
			if g.Err() != nil {
				t.Error(fmt.Errorf("fenced: %w", g.Err()))
			}
		})
	}
}

// TestDamagedEndOfASoleVoter damages the header of the newest entry, so that nothing tells what was there: a partition goes on
// with the rest, the metadata must not forget anything.
func TestDamagedEndOfASoleVoter(t *testing.T) {
	for _, id := range []GroupID{PartitionGroup(5, 0), MetadataGroup} {
		runInVirtualTime(t, id.String(), func(t *testing.T) {
			fs := vfs.NewMem(1)
			start := func() (*Group, *listMachine, error) {
				h := openHost(t, testConfig(fs))
				m := &listMachine{t: t}
				gc := groupConfig(id, m)
				withData(64<<10, 1000)(&gc)
				g, err := h.StartGroup(t.Context(), gc)
				if err == nil {
					waitReady(t, g)
				}
				return g, m, err
			}
			send := func(g *Group, value uint64) {
				c := newCommand(value)
				if err := g.Submit(t.Context(), c); err != nil {
					t.Fatal(err)
				}
				if err := c.wait(t); err != nil {
					t.Fatal(err)
				}
			}
			g, _, err := start()
			if err != nil {
				t.Fatal(err)
			}
			for value := range uint64(3) {
				send(g, value+1)
			}
			s := g.Log().Segments()[0]
			fs = fs.KillClone()
			hurtFile(t, fs, s.File, s.FileBytes-(256+48+8)+100)
			g, m, err := start()
			if id == MetadataGroup {
				var damage *record.CorruptionError
				if !errors.As(err, &damage) {
					t.Errorf("start: %v, want damage", err)
				}
				return
			}
			if err != nil {
				t.Fatal(err)
			}
			send(g, 4)
			if got := m.list(); !slices.Equal(got, []uint64{1, 2, 4}) {
				t.Errorf("values %v", got)
			}
		})
	}
}

// TestLostBeginningOfASoleVoter deletes the oldest file of a log that nobody else has: the rest is served, and the log goes on.
func TestLostBeginningOfASoleVoter(t *testing.T) { inVirtualTime(t, testLostBeginningOfASoleVoter) }

func testLostBeginningOfASoleVoter(t *testing.T) {
	fs := vfs.NewMem(1)
	var lines countedLines
	start := func() (*Host, *Group) {
		cfg := testConfig(fs)
		cfg.Logger = slog.New(slog.NewTextHandler(&lines, nil))
		h := openHost(t, cfg)
		gc := groupConfig(5, &listMachine{t: t})
		withData(16<<10, 1000)(&gc)
		return h, startGroup(t, h, gc)
	}
	send := func(g *Group, values uint64) {
		for v := range values {
			c := newCommand(v + 1)
			c.pad = 1000
			if err := g.Submit(t.Context(), c); err != nil {
				t.Fatal(err)
			}
			if err := c.wait(t); err != nil {
				t.Fatal(err)
			}
		}
	}
	h, g := start()
	send(g, 50)
	segs := g.Log().Segments()
	closeHost(t, h)
	if err := fs.Remove(segs[0].File); err != nil {
		t.Fatal(err)
	}
	h, g = start()
	send(g, 1)
	var buf reader.Result
	defer buf.Release()
	if err := ReadLog(g.Log(), &buf, 0, 1, 1<<20, 51); err != nil || buf.First != segs[1].BaseOffset {
		t.Errorf("the first message is at offset %d, %v; want %d", buf.First, err, segs[1].BaseOffset)
	}
	if n := lines.with("oldest log segments are missing"); n != 1 {
		t.Errorf("%d lines say so", n)
	}
	closeHost(t, h)
}

// A reader's repair waits behind that of the group, which closes the log. It has mended nothing, and the next reader gets one of his own.
func TestRepairForReaderBehindThatOfTheGroup(t *testing.T) {
	inVirtualTime(t, testRepairForReaderBehindThatOfTheGroup)
}

func testRepairForReaderBehindThatOfTheGroup(t *testing.T) {
	d, f, victim := filledCluster(t, 200, 1000)
	segs := victim.g.Log().Segments()
	closeHost(t, victim.h)
	hurtFile(t, victim.fs, segs[2].File, 40)        // found by the start
	hurtFile(t, victim.fs, segs[1].File, 64+256+60) // found by a reader only
	fetching, goOn := make(chan struct{}), make(chan struct{})
	var once atomic.Bool
	tune := d.tune
	d.tune = func(cfg *Config) {
		tune(cfg)
		cfg.FS = vfs.NewFaulty(cfg.FS, func(op vfs.Op) error {
			if filepath.Base(op.Name) == snapshot.RepairName && op.Kind == vfs.OpWrite && once.CompareAndSwap(false, true) {
				close(fetching)
				<-goOn
			}
			return nil
		})
	}
	d.boot(victim)
	<-fetching
	a, err := victim.g.repairer.start(segs[1].File)
	time.Sleep(10 * time.Millisecond) // virtual time must advance while one repair waits for the other
	close(goOn)
	if err != nil {
		t.Fatal(err)
	}
	if <-a.done; a.err == nil {
		t.Error("the repair of a closed log has succeeded")
	}
	waitFor(t, "the group to go on", func() bool { return !victim.g.Damaged() })
	read := func() error {
		var buf reader.Result
		defer buf.Release()
		return ReadLog(victim.g.Log(), &buf, segs[1].BaseOffset, 1, 1<<20, f.next)
	}
	if err := errors.Join(victim.g.Repair(t.Context(), read()), read()); err != nil {
		t.Fatal(err)
	}
}
