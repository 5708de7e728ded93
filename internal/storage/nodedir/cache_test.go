package nodedir

import (
	"errors"
	"slices"
	"syscall"
	"testing"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/record"
)

type unknownMount struct{ vfs.FS }

func (unknownMount) MountID(string) string { return "" }

// TestRemountLosesTheCache: the boot id stays when a volume goes away and is mounted again, but unflushed writes are gone.
func TestRemountLosesTheCache(t *testing.T) {
	mem, unknown := vfs.NewMem(1), vfs.NewMem(1)
	d := open(t, testConfig(mem))
	cacheWrites(t, d, 5)
	cacheWrites(t, open(t, testConfig(unknownMount{unknown})), 5)
	remounted := mem.RemountClone(1)
	closeDir(t, d)
	for _, tt := range []struct {
		name string
		fs   vfs.FS
		want Suspicion
	}{
		{"remounted while in use", remounted, TailLost},
		{"remounted after a graceful shutdown", mem.RemountClone(1), 0},
		{"killed on a system that cannot tell", unknownMount{unknown.KillClone()}, TailLost},
	} {
		d := open(t, testConfig(tt.fs))
		if got := d.Suspects.Of(5); got != tt.want || d.Identity().Unclean != (tt.want != 0) {
			t.Errorf("%s: suspicion %d, want %d; %+v", tt.name, got, tt.want, d.Identity())
		}
	}
	if d := open(t, testConfig(remounted.KillClone())); d.Identity().Unclean {
		t.Error("a kill under the new mount counts as a lost cache")
	}
}

// TestVotesAfterFailedFlush: the next process reads the failed batch from the page cache, and appends to it.
func TestVotesAfterFailedFlush(t *testing.T) {
	mem, broken := vfs.NewMem(1), false
	d := open(t, testConfig(vfs.NewFaulty(mem, func(op vfs.Op) error {
		if broken && op.Kind == vfs.OpSync {
			return syscall.EIO
		}
		return nil
	})))
	broken = true
	if err := d.Votes.Save([]VoteChange{{5, Vote{3, 2}}}); !errors.Is(err, syscall.EIO) {
		t.Fatalf("save: %v", err)
	}
	mem = mem.KillClone()
	saveVotes(t, open(t, testConfig(mem)), 6)
	d = open(t, testConfig(mem.CrashClone(1)))
	if a, b := d.Votes.Get(5), d.Votes.Get(6); a != (Vote{3, 2}) || b != a {
		t.Errorf("votes after a reboot: %+v, %+v", a, b)
	}
}

// TestFlippedBitInVotes: wherever a bit flips, the node does not go on as if it had never voted.
func TestFlippedBitInVotes(t *testing.T) {
	mem := vfs.NewMem(1)
	saveVotes(t, open(t, testConfig(mem)), 5, 6)
	const name = testPath + "/" + votesName
	info, err := mem.Stat(name)
	if err != nil {
		t.Fatal(err)
	}
	for at := range info.Size {
		fs := mem.KillClone()
		fs.Corrupt(name, at, 2)
		_, err := Open(testConfig(fs))
		var corrupt *CorruptError
		var version *record.VersionError
		if errors.As(err, &corrupt) || errors.As(err, &version) {
			continue
		}
		if d := open(t, testConfig(fs.CrashClone(1))); err != nil || d.Suspects.Of(6)&VotesLost == 0 {
			t.Fatalf("byte %d: error %v, suspicion %d, vote %+v", at, err, d.Suspects.Of(6), d.Votes.Get(6))
		}
	}
}

// TestTornVotesAreNoCorruption: nobody depends on a batch whose flush a crash has interrupted.
func TestTornVotesAreNoCorruption(t *testing.T) {
	mem := vfs.NewMem(1)
	d := open(t, testConfig(mem))
	batch := appendVotes(nil, 2, slices.Repeat([]VoteChange{{5, Vote{3, 2}}}, 60))
	if _, err := d.Votes.file.WriteAt(batch, d.Votes.size); err != nil {
		t.Fatal(err)
	}
	for seed := range uint64(50) {
		if _, lost, err := loadVotes(mem.CrashClone(seed), testPath); lost || err != nil {
			t.Errorf("seed %d: lost %v, %v", seed, lost, err)
		}
	}
}
