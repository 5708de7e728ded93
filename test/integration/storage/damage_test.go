package storage

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

// TestLostMetadata: a node whose metadata is gone does not start as a new one, which would take the logs of old partitions
// for its own.
func TestLostMetadata(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := fleet.StartIn(t, dir)
	r := fleet.Login(t, s)
	stream, topic := r.NewTopic(1)
	r.Send(stream, topic, wire.PartitionID(0), "old")
	fleet.Stop(t, s)
	metadata, kept := filepath.Join(dir, fleet.MetadataDir), filepath.Join(dir, "kept")
	if err := os.Rename(metadata, kept); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		s, err := fleet.TryStart(t, func(c *server.Config) { c.Path = dir })
		if err == nil {
			fleet.Stop(t, s)
			t.Fatal("started")
		}
		if !strings.Contains(err.Error(), metadata) || !strings.Contains(err.Error(), "is missing") {
			t.Fatal(err)
		}
	}
	if err := os.RemoveAll(metadata); err != nil { // empty at most
		t.Fatal(err)
	}
	if err := os.Rename(kept, metadata); err != nil {
		t.Fatal(err)
	}
	s = fleet.StartIn(t, dir)
	if got, _ := fleet.Login(t, s).Poll(fleet.PollRequest(stream, topic, 0, 0, 10)); len(got) != 1 {
		t.Fatal(got)
	}
	fleet.Stop(t, s)
}

// TestDamageIsNeverServed changes one byte of a partition's log at a time, between two runs of the node: a poll gives what
// was sent or an error, never something else, and never nothing as if there were nothing.
func TestDamageIsNeverServed(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := fleet.StartIn(t, dir)
	r := fleet.Login(t, s)
	stream, topic := r.NewTopic(1)
	var sent []string
	for i := range 4 {
		one, two := strings.Repeat(fmt.Sprint(i), 40), strings.Repeat(fmt.Sprint("x", i), 50)
		r.Send(stream, topic, wire.PartitionID(0), one, two)
		sent = append(sent, one, two)
	}
	fleet.Stop(t, s)
	files, err := filepath.Glob(filepath.Join(dir, "streams/*/topics/*/partitions/*/*/*.log"))
	if err != nil || len(files) != 1 {
		t.Fatal(files, err)
	}
	whole, err := os.ReadFile(files[0])
	if err != nil {
		t.Fatal(err)
	}
	step := 97
	if testing.Short() {
		step = 997
	}
	refused, behind := 0, 0
	for at := 0; at < len(whole); at += step {
		damaged := bytes.Clone(whole)
		damaged[at] ^= 0x10
		if err := os.WriteFile(files[0], damaged, 0o600); err != nil {
			t.Fatal(err)
		}
		s = fleet.StartIn(t, dir)
		q := fleet.Login(t, s)
		var got []string
		for len(got) < len(sent) {
			a := q.Do(fleet.PollRequest(stream, topic, 0, uint64(len(got)), 100))
			if code := a.Code(); code != 0 {
				if code != wire.ErrCannotReadMessage {
					t.Fatalf("byte %d: %v, want code 4011", at, code)
				}
				refused++
				break
			}
			payload, err := a.Payload()
			if err != nil {
				t.Fatal(err)
			}
			var p wire.PolledMessages
			if err := p.Decode(payload); err != nil {
				t.Fatalf("byte %d: %v", at, err)
			}
			if p.Count == 0 {
				t.Fatalf("byte %d: %d of %d messages, and then nothing", at, len(got), len(sent))
			}
			for m := range p.Messages() {
				got = append(got, string(m.Payload))
			}
		}
		if !slices.Equal(got, sent[:len(got)]) {
			t.Fatalf("byte %d: %q, sent was %q", at, got, sent)
		}
		// What is behind the damaged batch is there all the same, if the partition has an end to go on from.
		if next := len(got) + 2; len(got) < len(sent) && next < len(sent) &&
			q.Do(fleet.PollRequest(stream, topic, 0, uint64(next), 100)).Code() == 0 {
			if rest, _ := q.Poll(fleet.PollRequest(stream, topic, 0, uint64(next), 100)); !slices.Equal(rest, sent[next:]) {
				t.Fatalf("byte %d: %q behind the damage, sent was %q", at, rest, sent[next:])
			}
			behind++
		}
		fleet.Stop(t, s)
	}
	if refused == 0 || behind == 0 {
		t.Errorf("%d times damage was noticed, %d times the rest was served", refused, behind)
	}
}

// TestClusterDamageIsMended changes a byte in the middle of a follower's log while it is stopped: who reads there gets
// everything, and the log is what it was.
func TestClusterDamageIsMended(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, machines *fleet.Fleet) {
		n := fleet.StartNodes(machines, nil)
		r := n.Login(0)
		stream, topic := n.TopicOn(r, 1)
		n.Settled(stream, topic)
		n.Move(stream, topic, 0, 0)
		var sent []string
		for i := range 50 {
			text := fmt.Sprintf("%03d %s", i, strings.Repeat("x", 200))
			r.Send(stream, topic, wire.PartitionID(0), text)
			sent = append(sent, text)
		}
		fleet.Eventually(t, func() bool {
			return n.Group(2, stream, topic, 0).Status().Applied == n.Group(0, stream, topic, 0).Status().Applied
		})
		n.Halt(2)
		file := n.Only(2, fleet.SegmentPattern)
		whole := n.ReadFile(2, file)
		n.FlipBits(2, file, int64(bytes.Index(whole, []byte(sent[25]))+10), 1)
		n.Restart(2)
		f := n.Login(2)
		var got []string
		fleet.Eventually(t, func() bool { // the partition may still be starting, and the poll empty
			more, _ := f.Poll(fleet.PollRequest(stream, topic, 0, uint64(len(got)), 100))
			got = append(got, more...)
			return len(got) >= len(sent)
		})
		if !slices.Equal(got, sent) {
			t.Fatalf("%d messages: %q", len(got), got)
		}
		if !bytes.HasPrefix(n.ReadFile(2, file), whole) {
			t.Error("the log is not what it was")
		}
	})
}

// TestDamageBehindTheCheckpoint damages a batch that a node of its own has to apply again after it was killed: that batch is
// lost, what is behind it keeps its offsets, and new messages come behind all of them.
func TestDamageBehindTheCheckpoint(t *testing.T) {
	t.Parallel()
	for name, at := range map[string]int{"header": 8, "body": 256 + 48 + 4} {
		t.Run(name, func(t *testing.T) {
			f := fleet.New(t)
			r := fleet.Login(t, f.StartStandalone())
			stream, topic := r.NewTopic(1)
			for i := range 4 {
				r.Send(stream, topic, wire.PartitionID(0), fmt.Sprintf("message %d", i))
			}
			f.Kill(1)
			file := f.Only(1, fleet.SegmentPattern)
			f.FlipBits(1, file, int64(bytes.Index(f.ReadFile(1, file), []byte("message 1"))-256-48+at), 1)
			r = fleet.Login(t, f.StartStandalone())
			if got, _ := r.Poll(fleet.PollRequest(stream, topic, 0, 0, 10)); !slices.Equal(got, []string{"message 0"}) {
				t.Errorf("before the damage: %q", got)
			}
			r.Want(fleet.PollRequest(stream, topic, 0, 1, 10), wire.ErrCannotReadMessage)
			r.Send(stream, topic, wire.PartitionID(0), "message 4")
			if got, _ := r.Poll(fleet.PollRequest(stream, topic, 0, 2, 10)); !slices.Equal(got, []string{"message 2", "message 3", "message 4"}) {
				t.Errorf("behind the damage: %q", got)
			}
		})
	}
}

// TestLostFirstSegment removes the oldest file of a follower's log while it is stopped: who reads there from the beginning gets
// everything, not the rest as if there had never been more. While no primary is to be had he is told to try again.
func TestLostFirstSegment(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, machines *fleet.Fleet) {
		n := fleet.StartNodes(machines, nil)
		r := n.Login(0)
		stream, topic := r.NewTopic(1, wire.Option{Key: "segment_size", Value: wire.Uint64Value(1 << 20)})
		n.Settled(stream, topic)
		n.Move(stream, topic, 0, 0)
		var sent []string
		for i := range 8 {
			text := fmt.Sprintf("%d %s", i, strings.Repeat("x", 300<<10))
			r.Send(stream, topic, wire.PartitionID(0), text)
			sent = append(sent, text)
		}
		fleet.Eventually(t, func() bool {
			return n.Group(2, stream, topic, 0).Status().Applied == n.Group(0, stream, topic, 0).Status().Applied
		})
		n.Halt(2)
		files := n.Glob(2, fleet.SegmentPattern)
		if len(files) < 2 {
			t.Fatal(files)
		}
		if err := n.Disks[2].Remove(files[0]); err != nil {
			t.Fatal(err)
		}
		for i := range 2 {
			if err := n.S[i].Host.StopGroup(t.Context(), n.Group(i, stream, topic, 0).ID(), false); err != nil {
				t.Fatal(err)
			}
		}
		n.Restart(2)
		f := n.Login(2)
		var code wire.ErrorCode
		fleet.Eventually(t, func() bool { // a partition that is still starting has nothing to show
			code = f.Do(fleet.PollRequest(stream, topic, 0, 0, 100)).Code()
			return code != 0
		})
		if code != wire.ErrTransientNotAccepted {
			t.Errorf("without a primary: %v", code)
		}
		for i := range 2 {
			n.Halt(i)
			n.Restart(i)
		}
		f = n.Login(2)
		var got []string
		fleet.Eventually(t, func() bool {
			more, _, err := f.TryPoll(fleet.PollRequest(stream, topic, 0, uint64(len(got)), 100))
			if err != nil && !errors.Is(err, wire.ErrTransientNotAccepted) {
				t.Fatal(err)
			}
			got = append(got, more...)
			return len(got) >= len(sent) || len(got) > 0 && got[0] != sent[0]
		})
		if !slices.Equal(got, sent) {
			t.Fatalf("%d messages, the first is %.10q; sent were %d from %.10q on", len(got), got[0], len(sent), sent[0])
		}
	})
}
