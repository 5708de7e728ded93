package storage

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/segment"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

// TestEncryption switches it on over an old directory, changes the key, and switches it off again. Everything stays readable as long as
// the keys are there, and without one that is needed the node does not start.
func TestEncryption(t *testing.T) {
	if testing.Short() {
		t.Skip("slow under the race detector, and sequential")
	}
	t.Parallel()
	dir := t.TempDir()
	a, idA := fleet.EncryptionKey('a')
	b, idB := fleet.EncryptionKey('b')
	file := filepath.Join(t.TempDir(), "keys")
	if err := os.WriteFile(file, []byte(b+"\n"+a+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	set := func(enabled bool, key, file string) func(*server.Config) {
		return func(c *server.Config) {
			c.Path, c.Crypt.Enabled, c.Crypt.Key, c.Crypt.KeyFile = dir, enabled, key, file
		}
	}
	var stream, topic wire.Identifier
	var all []string
	for i, step := range []struct {
		name      string
		change    func(*server.Config)
		missing   string // id of the key without which the node does not start
		encrypted bool
	}{
		{name: "off", change: set(false, "", "")},
		{name: "on", change: set(true, a, ""), encrypted: true},
		{name: "without a key", change: set(false, "", ""), missing: idA},
		{name: "with a wrong key", change: set(true, b, ""), missing: idA},
		{name: "another key first", change: set(true, b+","+a, ""), encrypted: true},
		{name: "the new key alone", change: set(true, b, ""), missing: idA},
		{name: "the old key alone", change: set(true, a, ""), missing: idB},
		{name: "from a file", change: set(true, "", file), encrypted: true},
		{name: "off again", change: set(false, a+" "+b, "")},
	} {
		s, err := fleet.TryStart(t, step.change)
		if step.missing != "" {
			if err == nil || !strings.Contains(err.Error(), "key "+step.missing+" is missing") || !strings.Contains(err.Error(), ".log") {
				t.Fatalf("%s: the start ended with %v", step.name, err)
			}
			continue
		}
		if err != nil {
			t.Fatalf("%s: %v", step.name, err)
		}
		r := fleet.Login(t, s)
		if i == 0 {
			stream, topic = r.NewTopic(1)
		}
		marker := "marker of " + step.name
		r.Send(stream, topic, wire.PartitionID(0), marker, "and "+marker)
		all = append(all, marker, "and "+marker)
		for range 2 { // from memory, then from the files
			if got, _ := r.Poll(fleet.PollRequest(stream, topic, 0, 0, 100)); !slices.Equal(got, all) {
				t.Errorf("%s: got %q", step.name, got)
			}
			if got, _ := r.Poll(fleet.PollRequest(stream, topic, 0, uint64(len(all)-1), 100)); !slices.Equal(got, all[len(all)-1:]) {
				t.Errorf("%s: the last one is %q", step.name, got)
			}
			fleet.Stop(t, s)
			if fleet.Holds(t, vfs.OS(), dir, marker) == step.encrypted {
				t.Errorf("%s: the message is in the files: %v", step.name, !step.encrypted)
			}
			if s, err = fleet.TryStart(t, step.change); err != nil {
				t.Fatal(err)
			}
			r = fleet.Login(t, s)
		}
		fleet.Stop(t, s)
	}
}

// TestKeyThatNothingNeeds: a key may go when the last message under it has gone.
func TestKeyThatNothingNeeds(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	a, _ := fleet.EncryptionKey('a')
	s := fleet.Start(t, func(c *server.Config) { c.Path, c.Crypt.Enabled, c.Crypt.Key = dir, true, a })
	r := fleet.Login(t, s)
	stream, topic := r.NewTopic(1)
	r.Send(stream, topic, wire.PartitionID(0), "x")
	r.Must(&wire.DeleteStream{Stream: stream}, nil)
	fleet.Eventually(t, func() bool {
		left, _ := os.ReadDir(filepath.Join(dir, "streams"))
		return len(left) == 0
	})
	fleet.Stop(t, s)
	for range 2 {
		fleet.Stop(t, fleet.StartIn(t, dir))
	}
}

// TestEncryptionInACluster: replicas hold the same bytes, whoever leads goes on, and damage to what is encrypted, or to what it takes
// to decrypt it, is mended like any other.
func TestEncryptionInACluster(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		a, _ := fleet.EncryptionKey('a')
		n := fleet.StartNodes(f, func(c *server.Config) { c.Crypt.Enabled, c.Crypt.Key = true, a })
		r := n.Login(0)
		stream, topic := n.TopicOn(r, 1)
		const marker = "a marker of plain text"
		var want []string
		send := func(r *fleet.Raw) {
			r.Replay(stream, topic, wire.PartitionID(0), marker, "second")
			want = append(want, marker, "second")
		}
		for range 3 {
			send(r)
		}
		old := n.Settled(stream, topic)[0]
		n.Halt(old)
		led := n.Settled(stream, topic)[0]
		r = n.Login(led)
		send(r)
		n.Restart(old)
		n.Settled(stream, topic)
		file := func(node int) string { return n.Group(node, stream, topic, 0).Log().Segments()[0].File }
		whole := f.ReadFile(led, file(led))
		fleet.Eventually(t, func() bool {
			return n.Group(old, stream, topic, 0).Log().LastIndex() == n.Group(led, stream, topic, 0).Log().LastIndex()
		})
		var at int64
		err := segment.Dump(f.Disks[old], filepath.Dir(filepath.Dir(file(old))), func(i segment.DumpItem) error {
			if r, ok := i.(*segment.DumpRecord); ok && r.DumpData != nil && r.Key != "" && at == 0 {
				at = r.Position
			}
			return nil
		})
		if err != nil || at == 0 {
			t.Fatalf("no encrypted record: %v", err)
		}
		damaged := file(old)
		for what, offset := range map[string]int64{"key": 112, "nonce": 120, "tag": 136, "checksum": 152, "body": 300} {
			n.Halt(old)
			f.FlipBits(old, damaged, at+offset, 4)
			n.Restart(old)
			n.Settled(stream, topic)
			r := n.Login(old)
			if got, _ := r.Poll(fleet.PollRequest(stream, topic, 0, 0, 100)); !slices.Equal(got, want) {
				t.Errorf("%s damaged: got %q", what, got)
			}
			if !bytes.HasPrefix(f.ReadFile(old, damaged), whole) {
				t.Errorf("%s damaged: the file is not what it was", what)
			}
		}
		for i, disk := range f.Disks {
			if fleet.Holds(t, disk.KillClone(), fleet.DataDir, marker) {
				t.Errorf("node %d has plain text in its files", i)
			}
		}
	})
}
