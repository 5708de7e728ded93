package nodedir

import (
	"crypto/rand"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/record"
)

const (
	testPath = "/data/node"
	testBoot = "boot-1"
)

func testConfig(fs vfs.FS) Config {
	return Config{
		FS: fs, Path: testPath, Node: 1, Cluster: [16]byte{1}, BootID: testBoot, Rand: rand.Reader, Logger: slog.New(slog.DiscardHandler),
		BallastBytes: -1, ReserveBytes: -1,
	}
}

func open(t *testing.T, cfg Config) *Dir {
	t.Helper()
	d, err := Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

func closeDir(t *testing.T, d *Dir) {
	t.Helper()
	if err := d.Close(true); err != nil {
		t.Fatal(err)
	}
}

// saveVotes stores a vote for each group, one batch each.
func saveVotes(t *testing.T, d *Dir, ids ...group.ID) {
	t.Helper()
	for _, id := range ids {
		if err := d.Votes.Save([]VoteChange{{id, Vote{3, 2}}}); err != nil {
			t.Fatal(err)
		}
	}
}

// cacheWrites stores a vote and the caching mark for each group.
func cacheWrites(t *testing.T, d *Dir, ids ...group.ID) {
	t.Helper()
	saveVotes(t, d, ids...)
	for _, id := range ids {
		d.Suspects.SetCaching(id, true)
	}
	if err := d.Suspects.Save(); err != nil {
		t.Fatal(err)
	}
}

func TestOpen(t *testing.T) {
	fs := vfs.NewMem(1)
	cfg := testConfig(fs)
	d := open(t, cfg)
	first := d.Identity()
	if first.Starts != 1 || first.Unclean || first.Directory == [16]byte{} {
		t.Errorf("identity of a new directory %+v", first)
	}
	cacheWrites(t, d, 4, 5)
	var locked *vfs.LockedError
	if _, err := Open(cfg); !errors.Is(err, ErrLocked) || !errors.As(err, &locked) {
		t.Errorf("second process: %v", err)
	}
	killed, crashed := fs.KillClone(), fs.CrashClone(3)
	closeDir(t, d)
	for _, tt := range []struct {
		name    string
		fs      *vfs.Mem
		boot    string
		unclean bool
	}{
		{"orderly stop", fs.KillClone(), testBoot, false},
		{"orderly stop, other boot", fs.KillClone(), "boot-2", false},
		{"killed process", killed, testBoot, false},
		{"power loss", crashed, "boot-2", true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := testConfig(tt.fs)
			c.BootID = tt.boot
			d := open(t, c)
			if got := d.Identity(); got.Directory != first.Directory || got.Starts != 2 || got.Run == first.Run || got.Unclean != tt.unclean {
				t.Errorf("identity %+v", got)
			}
			want := Suspicion(0)
			if tt.unclean {
				want = TailLost
			}
			if got := d.Suspects.Of(5); got != want || d.Suspects.Any() != tt.unclean || d.Suspects.Of(6) != 0 {
				t.Errorf("suspicion %d, want %d", got, want)
			}
			if got := d.Votes.Get(5); got != (Vote{3, 2}) || !slices.Equal(d.Groups(), []group.ID{4, 5}) {
				t.Errorf("vote %+v, groups %v", got, d.Groups())
			}
		})
	}
	for _, tt := range []struct {
		what   string
		change func(c *Config)
	}{
		{"cluster", func(c *Config) { c.Cluster[3] = 9 }},
		{"node", func(c *Config) { c.Node = 2 }},
	} {
		t.Run("wrong "+tt.what, func(t *testing.T) {
			c := testConfig(fs.KillClone())
			tt.change(&c)
			var id *IdentityError
			if _, err := Open(c); !errors.As(err, &id) || id.What != tt.what || !strings.Contains(err.Error(), id.Found) {
				t.Errorf("open: %v", err)
			}
		})
	}
	for _, tt := range []struct {
		name string
		harm func(fs *vfs.Mem) error
	}{
		{"damaged identity", func(fs *vfs.Mem) error { fs.Corrupt("/data/node/node.meta", 20, 1); return nil }},
		{"identity gone", func(fs *vfs.Mem) error { return fs.Remove("/data/node/node.meta") }},
		{"damaged votes", func(fs *vfs.Mem) error { fs.Corrupt("/data/node/votes.log", 40, 1); return nil }},
	} {
		t.Run(tt.name, func(t *testing.T) {
			clone := fs.KillClone()
			if err := tt.harm(clone); err != nil {
				t.Fatal(err)
			}
			var corrupt *CorruptError
			if _, err := Open(testConfig(clone)); !errors.As(err, &corrupt) {
				t.Errorf("open: %v", err)
			}
		})
	}
}

// TestPowerLossIsRemembered: the machine went down, and the next start ends before it has stored what that means. The one after it,
// under the same kernel, knows what happened.
func TestPowerLossIsRemembered(t *testing.T) {
	mem := vfs.NewMem(1)
	cacheWrites(t, open(t, testConfig(mem)), 5)
	left := mem.CrashClone(1)
	cfg := testConfig(vfs.NewFaulty(left, func(op vfs.Op) error {
		if op.Kind == vfs.OpCreate && strings.Contains(op.Name, suspectsName) {
			return syscall.ENOSPC
		}
		return nil
	}))
	cfg.BootID = "boot-2"
	if _, err := Open(cfg); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("first start: %v", err)
	}
	cfg.FS = left.KillClone()
	d := open(t, cfg)
	if !d.Identity().Unclean || d.Suspects.Of(5) != TailLost {
		t.Errorf("second start: %+v, suspicion %d", d.Identity(), d.Suspects.Of(5))
	}
	closeDir(t, d)
	if d = open(t, cfg); d.Identity().Unclean || d.Suspects.Of(5) != TailLost {
		t.Errorf("third start: %+v, suspicion %d", d.Identity(), d.Suspects.Of(5))
	}
}

// TestRenew: a directory that others have seen newer becomes another one, once, and does not forget it.
func TestRenew(t *testing.T) {
	fs := vfs.NewMem(1)
	d := open(t, testConfig(fs))
	saveVotes(t, d, 5)
	old := d.Identity()
	for _, want := range []bool{true, false} {
		if done, err := d.Renew(old.Directory); done != want || err != nil {
			t.Errorf("renewed %v, %v; want %v", done, err, want)
		}
	}
	check := func(d *Dir, starts uint64) {
		t.Helper()
		id := d.Identity()
		if id.Directory == old.Directory || id.Starts != starts {
			t.Errorf("identity %+v", id)
		}
		if all := TailLost | VotesLost | LogLost; d.Suspects.Of(5) != all || d.Suspects.Of(77) != all || !d.Suspects.Any() {
			t.Errorf("suspicions %d and %d", d.Suspects.Of(5), d.Suspects.Of(77))
		}
	}
	check(d, 1)
	check(open(t, testConfig(fs.CrashClone(1))), 2)
}

// TestForget leaves nothing of a deleted group.
func TestForget(t *testing.T) {
	fs := vfs.NewMem(1)
	d := open(t, testConfig(fs))
	saveVotes(t, d, 5, 6)
	d.Suspects.Add(5, TailLost)
	if !d.Forget(5) || d.Forget(6) || len(d.Groups()) > 0 {
		t.Errorf("%v are left", d.Groups())
	}
	saveVotes(t, d, 7)
	if err := d.Suspects.Save(); err != nil {
		t.Fatal(err)
	}
	closeDir(t, d)
	if d := open(t, testConfig(fs)); !slices.Equal(d.Groups(), []group.ID{7}) || d.Suspects.Any() {
		t.Errorf("%v are back", d.Groups())
	}
}

// TestUnknownVersionIsRefused gives each file another format version. The start fails and names the file and the version, and the
// file is still there afterwards: it is no damage.
func TestUnknownVersionIsRefused(t *testing.T) {
	const newer = 9
	fs := vfs.NewMem(1)
	d := open(t, testConfig(fs))
	saveVotes(t, d, 5)
	if err := d.Peers.Admit(2, Identity{Directory: [16]byte{1}, Starts: 1, Run: 1}, false); err != nil {
		t.Fatal(err)
	}
	d.Suspects.Add(6, TailLost)
	if err := errors.Join(d.Suspects.Save(), d.SaveMembers([]Member{{1, "a"}})); err != nil {
		t.Fatal(err)
	}
	closeDir(t, d)
	plain := func(b []byte) []byte { b[7] = newer; return b }
	for _, tt := range []struct {
		name   string
		file   string
		change func(b []byte) []byte
	}{
		{"identity", "node.meta", plain},
		{"longer identity", "node.meta", func(b []byte) []byte { return append(plain(b), 0, 0, 0, 0) }},
		{"votes", "votes.log", plain},
		{"votes behind known ones", "votes.log", func(b []byte) []byte {
			return append(b, plain(appendVotes(nil, 99, []VoteChange{{5, Vote{7, 1}}}))...)
		}},
		{"suspects", "suspects.meta", plain},
		{"peers", "peers.meta", plain},
		{"members", "members.meta", plain},
	} {
		t.Run(tt.name, func(t *testing.T) {
			fs, path := fs.KillClone(), testPath+"/"+tt.file
			b, err := vfs.ReadFile(fs, path, 1<<20)
			if err != nil {
				t.Fatal(err)
			}
			want := tt.change(b)
			if err := vfs.ReplaceFile(fs, path, want); err != nil {
				t.Fatal(err)
			}
			d, err := Open(testConfig(fs))
			if err == nil {
				_, err = d.Members()
			}
			known := uint8(1)
			if tt.file == MetaName {
				known = 2 // with a journal
			}
			var version *record.VersionError
			if !errors.As(err, &version) || version.Version != newer || version.Known != known || !strings.Contains(err.Error(), path) {
				t.Errorf("error %v, want one that names %s and version %d", err, path, newer)
			}
			if b, err := vfs.ReadFile(fs, path, 1<<20); err != nil || string(b) != string(want) {
				t.Errorf("the file was changed: %v", err)
			}
		})
	}
}
