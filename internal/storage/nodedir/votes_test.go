package nodedir

import (
	"errors"
	"fmt"
	"slices"
	"syscall"
	"testing"

	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/base/vfs"
)

func openVotes(fs vfs.FS, dir string) (*Votes, error) {
	l, _, err := loadVotes(fs, dir)
	if err != nil {
		return nil, err
	}
	return l, l.resume()
}

func newVotes(t *testing.T) (*vfs.Mem, *Votes) {
	t.Helper()
	fs := vfs.NewMem(1)
	if err := errors.Join(fs.MkdirAll("/n"), fs.SyncDir("/")); err != nil {
		t.Fatal(err)
	}
	l, err := openVotes(fs, "/n")
	if err != nil {
		t.Fatal(err)
	}
	return fs, l
}

func TestVotesLog(t *testing.T) {
	if testing.Short() {
		t.Skip("slow under the race detector, and sequential")
	}
	fs, l := newVotes(t)
	var ends []int64 // size after each batch
	var tables []map[group.ID]Vote
	snapshot := func() {
		m := map[group.ID]Vote{}
		for k, v := range l.table {
			m[k] = v
		}
		ends, tables = append(ends, l.size), append(tables, m)
	}
	snapshot()
	for i := range uint64(20) {
		if err := l.save([]VoteChange{{group.ID(i % 7), Vote{i + 1, i % 3}}, {group.ID(100 + i), Vote{1, 1}}}); err != nil {
			t.Fatal(err)
		}
		snapshot()
	}
	l.forget(3)
	if err := l.save([]VoteChange{{group.ID(9), Vote{1, 1}}}); err != nil {
		t.Fatal(err)
	}
	snapshot()
	if _, there := tables[len(tables)-1][3]; there {
		t.Error("a forgotten group is in the table")
	}
	content, err := vfs.ReadFile(fs, "/n/votes.log", 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	// Cut at every length: what is whole counts.
	for n := range len(content) + 1 {
		table := map[group.ID]Vote{}
		good, _, reason := readVotes(content[:n], table)
		if reason != "" {
			t.Fatalf("cut at %d: %s", n, reason)
		}
		at := 0
		for at+1 < len(ends) && ends[at+1] <= int64(n) {
			at++
		}
		if int64(n) < ends[0] {
			if good != 0 {
				t.Fatalf("cut at %d: %d are good", n, good)
			}
			continue
		}
		if int64(good) != ends[at] || fmt.Sprint(table) != fmt.Sprint(tables[at]) {
			t.Fatalf("cut at %d: %d good, want %d", n, good, ends[at])
		}
	}
	// Any bit of the last batch may be wrong, of an earlier one not.
	for n := range content {
		b := slices.Clone(content)
		b[n] ^= 0x10
		good, _, reason := readVotes(b, map[group.ID]Vote{})
		if last := int64(n) >= ends[len(ends)-2]; last != (reason == "") || int64(good) > int64(n) {
			t.Fatalf("damage at %d: good %d, reason %q", n, good, reason)
		}
	}
	// A torn end is cut off when the log is opened, and the next batch is found again.
	if err := l.file.Truncate(l.size - 5); err != nil {
		t.Fatal(err)
	}
	l2, err := openVotes(fs, "/n")
	if err != nil {
		t.Fatal(err)
	}
	if got, want := fmt.Sprint(l2.table), fmt.Sprint(tables[len(tables)-2]); got != want {
		t.Errorf("after a torn end: %s, want %s", got, want)
	}
	if err := l2.save([]VoteChange{{group.ID(77), Vote{5, 6}}}); err != nil {
		t.Fatal(err)
	}
	l3, err := openVotes(fs.CrashClone(9), "/n")
	if err != nil {
		t.Fatal(err)
	}
	if l3.Get(77) != (Vote{5, 6}) {
		t.Error("a flushed vote is gone after a crash")
	}
}

func TestVotesLogCompaction(t *testing.T) {
	if testing.Short() {
		t.Skip("slow under the race detector, and sequential")
	}
	fs, l := newVotes(t)
	batch := make([]VoteChange, 1000)
	for round := range uint64(200) {
		for i := range batch {
			batch[i] = VoteChange{group.ID(i), Vote{round + 1, round % 3}}
		}
		if err := l.save(batch); err != nil {
			t.Fatal(err)
		}
		if l.size > votesCompactAt+64<<10 {
			t.Fatalf("round %d: the log has %d bytes", round, l.size)
		}
		if round%50 == 49 {
			again, err := openVotes(fs.CrashClone(round), "/n")
			if err != nil {
				t.Fatal(err)
			}
			for i := range batch {
				if again.Get(group.ID(i)) != batch[i].Vote {
					t.Fatalf("round %d: vote of group %d is %+v", round, i, again.Get(group.ID(i)))
				}
			}
		}
	}
}

// TestVotesLogFullWhileCompacting: the disk is full when the directory is flushed, after the new log has taken the old one's
// name, and has no room for another new one. Whatever is reported as stored afterwards is found by the next start.
func TestVotesLogFullWhileCompacting(t *testing.T) {
	mem := vfs.NewMem(1)
	if err := errors.Join(mem.MkdirAll("/n"), mem.SyncDir("/")); err != nil {
		t.Fatal(err)
	}
	full, renamed := false, false
	fs := vfs.NewFaulty(mem, func(op vfs.Op) error {
		if full && (op.Kind == vfs.OpSyncDir || op.Kind == vfs.OpCreate && renamed) {
			renamed = true
			return syscall.ENOSPC
		}
		return nil
	})
	l, err := openVotes(fs, "/n")
	if err != nil {
		t.Fatal(err)
	}
	full = true
	batch, stored := make([]VoteChange, 1000), Vote{}
	for after := 0; after < 3; {
		next := Vote{stored.Term + 1, 1}
		for i := range batch {
			batch[i] = VoteChange{group.ID(i), next}
		}
		if err := l.save(batch); err != nil {
			break
		}
		stored = next
		if renamed {
			after++
		}
	}
	if !renamed {
		t.Fatal("no compaction")
	}
	for how, left := range map[string]*vfs.Mem{"kill": mem.KillClone(), "power failure": mem.CrashClone(1)} {
		again, err := openVotes(left, "/n")
		if err != nil {
			t.Fatal(err)
		}
		if got := again.Get(7); got != stored {
			t.Errorf("after a %s the vote is %+v, %+v was stored", how, got, stored)
		}
	}
}

// After an error the log takes votes again, and what it then reports as stored survives a power failure.
func TestVotesLogResumesAfterAnError(t *testing.T) {
	for _, kind := range []vfs.OpKind{vfs.OpWrite, vfs.OpSync, vfs.OpCreate, vfs.OpOpen, vfs.OpRename, vfs.OpSyncDir} {
		t.Run(kind.String(), func(t *testing.T) {
			mem, _ := newVotes(t)
			broken := false
			l, err := openVotes(vfs.NewFaulty(mem, func(op vfs.Op) error {
				if broken && op.Kind == kind {
					return syscall.EIO
				}
				return nil
			}), "/n")
			if err != nil {
				t.Fatal(err)
			}
			l.compactAt = 1 // so that the steps of a rewrite fail too
			broken = true
			for term := uint64(1); err == nil; term++ {
				if term > 100 {
					t.Fatal("no error is reported")
				}
				err = l.save([]VoteChange{{1, Vote{term, 1}}})
			}
			broken = false
			l.compactAt = votesCompactAt
			for id := range group.ID(2) {
				err = l.save([]VoteChange{{2 + id, Vote{7, 1}}})
				if err != nil {
					t.Fatal(err)
				}
			}
			again, err := openVotes(mem.CrashClone(1), "/n")
			if err != nil {
				t.Fatal(err)
			}
			if again.Get(1) != l.Get(1) || again.Get(2) != (Vote{7, 1}) || again.Get(3) != (Vote{7, 1}) {
				t.Errorf("after a power failure: %v, want %v", again.table, l.table)
			}
		})
	}
}
