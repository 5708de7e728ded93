package server

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/segment"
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
	a, idA := testKey('a')
	b, idB := testKey('b')
	file := filepath.Join(t.TempDir(), "keys")
	if err := os.WriteFile(file, []byte(b+"\n"+a+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	set := func(enabled bool, key, file string) func(*Config) {
		return func(c *Config) { c.Path, c.Crypt.Enabled, c.Crypt.Key, c.Crypt.KeyFile = dir, enabled, key, file }
	}
	var stream, topic wire.Identifier
	var all []string
	for i, step := range []struct {
		name      string
		change    func(*Config)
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
		s, err := tryStart(t, step.change)
		if step.missing != "" {
			if err == nil || !strings.Contains(err.Error(), "key "+step.missing+" is missing") || !strings.Contains(err.Error(), ".log") {
				t.Fatalf("%s: the start ended with %v", step.name, err)
			}
			continue
		}
		if err != nil {
			t.Fatalf("%s: %v", step.name, err)
		}
		r := login(t, s)
		if i == 0 {
			stream, topic = r.topic(1)
		}
		marker := "marker of " + step.name
		r.send(stream, topic, wire.PartitionID(0), marker, "and "+marker)
		all = append(all, marker, "and "+marker)
		for range 2 { // from memory, then from the files
			if got, _ := r.poll(pollRequest(stream, topic, 0, 0, 100)); !slices.Equal(got, all) {
				t.Errorf("%s: got %q", step.name, got)
			}
			if got, _ := r.poll(pollRequest(stream, topic, 0, uint64(len(all)-1), 100)); !slices.Equal(got, all[len(all)-1:]) {
				t.Errorf("%s: the last one is %q", step.name, got)
			}
			stop(t, s)
			if holds(t, vfs.OS(), dir, marker) == step.encrypted {
				t.Errorf("%s: the message is in the files: %v", step.name, !step.encrypted)
			}
			if s, err = tryStart(t, step.change); err != nil {
				t.Fatal(err)
			}
			r = login(t, s)
		}
		stop(t, s)
	}
}

// TestKeyThatNothingNeeds: a key may go when the last message under it has gone.
func TestKeyThatNothingNeeds(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	a, _ := testKey('a')
	s := start(t, func(c *Config) { c.Path, c.Crypt.Enabled, c.Crypt.Key = dir, true, a })
	r := login(t, s)
	stream, topic := r.topic(1)
	r.send(stream, topic, wire.PartitionID(0), "x")
	r.must(&wire.DeleteStream{Stream: stream}, nil)
	eventually(t, func() bool {
		left, _ := os.ReadDir(filepath.Join(dir, "streams"))
		return len(left) == 0
	})
	stop(t, s)
	for range 2 {
		stop(t, startIn(t, dir))
	}
}

// TestEncryptionInACluster: replicas hold the same bytes, whoever leads goes on, and damage to what is encrypted, or to what it takes
// to decrypt it, is mended like any other.
func TestEncryptionInACluster(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		a, _ := testKey('a')
		n := startNodes(f, func(c *Config) { c.Crypt.Enabled, c.Crypt.Key = true, a })
		r := n.login(0)
		stream, topic := n.topicOn(r, 1)
		const marker = "a marker of plain text"
		var want []string
		send := func(r *raw) {
			r.replay(stream, topic, wire.PartitionID(0), marker, "second")
			want = append(want, marker, "second")
		}
		for range 3 {
			send(r)
		}
		old := n.settled(stream, topic)[0]
		n.halt(old)
		led := n.settled(stream, topic)[0]
		r = n.login(led)
		send(r)
		n.restart(old)
		n.settled(stream, topic)
		file := func(node int) string { return n.group(node, stream, topic, 0).Log().Segments()[0].File }
		whole := f.readFile(led, file(led))
		eventually(t, func() bool {
			return n.group(old, stream, topic, 0).Log().LastIndex() == n.group(led, stream, topic, 0).Log().LastIndex()
		})
		var at int64
		err := segment.Dump(f.disks[old], filepath.Dir(filepath.Dir(file(old))), func(i segment.DumpItem) error {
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
			n.halt(old)
			f.flipBits(old, damaged, at+offset, 4)
			n.restart(old)
			n.settled(stream, topic)
			r := n.login(old)
			if got, _ := r.poll(pollRequest(stream, topic, 0, 0, 100)); !slices.Equal(got, want) {
				t.Errorf("%s damaged: got %q", what, got)
			}
			if !bytes.HasPrefix(f.readFile(old, damaged), whole) {
				t.Errorf("%s damaged: the file is not what it was", what)
			}
		}
		for i, disk := range f.disks {
			if holds(t, disk.KillClone(), dataDir, marker) {
				t.Errorf("node %d has plain text in its files", i)
			}
		}
	})
}
