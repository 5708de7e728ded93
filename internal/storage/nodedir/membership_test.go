package nodedir

import (
	"errors"
	"log/slog"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/zeebo/xxh3"

	"github.com/whippetmq/whippet/internal/base/vfs"
)

func TestMembershipFormat(t *testing.T) {
	t.Parallel()
	fs := vfs.NewMem(1)
	if _, err := vfs.MakeDirs(fs, "/d"); err != nil {
		t.Fatal(err)
	}
	if m, err := ReadMembership(fs, "/d"); m != nil || err != nil {
		t.Fatalf("an empty directory has %+v, %v", m, err)
	}
	// As docs/internals/storage-format.md describes it.
	const content = "WPCLUS\x00\x01" + "0123456789abcdef" + "\x03\x00\x00\x00\x00\x00\x00\x00" + "\x00\x01\x00\x00\x00\x00\x00\x00" +
		"\x00\x01\x00\x00\x00\x00\x00\x00" + "\x01\x00\x00\x00c" + "\x02\x00\x00\x00n3" + "\x03\x00\x00\x00tab"
	sealed := func(content string) []byte { return le.AppendUint64([]byte(content), xxh3.HashString(content)) }
	want := &Membership{
		Cluster: [16]byte([]byte("0123456789abcdef")), Node: 3, Joined: 256, Removed: true, ClusterName: "c", Name: "n3", Table: []byte("tab"),
	}
	if err := want.Save(fs, "/d"); err != nil {
		t.Fatal(err)
	}
	if b, err := vfs.ReadFile(fs, "/d/cluster.meta", 1024); err != nil || string(b) != string(sealed(content)) {
		t.Errorf("wrote %q, %v", b, err)
	}
	if got, err := ReadMembership(fs, "/d"); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("read %+v, %v", got, err)
	}
	for _, corrupt := range [][]byte{[]byte(content + "checksum"), sealed(content[:len(content)-1]), sealed(content[:50])} {
		if err := vfs.ReplaceFile(fs, "/d/cluster.meta", corrupt); err != nil {
			t.Fatal(err)
		}
		if _, err := ReadMembership(fs, "/d"); !errors.As(err, new(*CorruptError)) {
			t.Errorf("%q: %v", corrupt, err)
		}
	}
}

func TestAdoptChangesOnlyTheCluster(t *testing.T) {
	t.Parallel()
	cfg := Config{
		FS: vfs.NewMem(1), Path: "/d", Node: 1, Cluster: [16]byte{1}, BootID: "b", Rand: rand.NewChaCha8([32]byte{}), BallastBytes: -1,
		Logger: slog.New(slog.DiscardHandler),
	}
	reopen := func() Identity {
		d, err := Open(cfg)
		if err != nil {
			t.Fatal(err)
		}
		if err := d.Close(true); err != nil {
			t.Fatal(err)
		}
		return d.Identity()
	}
	before := reopen()
	cfg.Cluster = [16]byte{2}
	if err := Adopt(cfg.FS, cfg.Path, cfg.Cluster); err != nil {
		t.Fatal(err)
	}
	if after := reopen(); after.Directory != before.Directory || after.Starts != 2 || after.Unflushed {
		t.Errorf("%+v follows %+v", after, before)
	}
}
