package server

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/wire"
)

// TestLostMetadata: a node whose metadata is gone does not start as a new one, which would take the logs of old partitions
// for its own.
func TestLostMetadata(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := startIn(t, dir)
	r := login(t, s)
	stream, topic := r.topic(1)
	r.send(stream, topic, wire.PartitionID(0), "old")
	stop(t, s)
	metadata, kept := filepath.Join(dir, metadataPath), filepath.Join(dir, "kept")
	if err := os.Rename(metadata, kept); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		s, err := tryStart(t, func(c *Config) { c.Path = dir })
		if err == nil {
			stop(t, s)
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
	s = startIn(t, dir)
	if got, _ := login(t, s).poll(pollRequest(stream, topic, 0, 0, 10)); len(got) != 1 {
		t.Fatal(got)
	}
	stop(t, s)
}

// TestDamageIsNeverServed changes one byte of a partition's log at a time, between two runs of the node: a poll gives what
// was sent or an error, never something else, and never nothing as if there were nothing.
func TestDamageIsNeverServed(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := startIn(t, dir)
	r := login(t, s)
	stream, topic := r.topic(1)
	var sent []string
	for i := range 4 {
		one, two := strings.Repeat(fmt.Sprint(i), 40), strings.Repeat(fmt.Sprint("x", i), 50)
		r.send(stream, topic, wire.PartitionID(0), one, two)
		sent = append(sent, one, two)
	}
	stop(t, s)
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
		s = startIn(t, dir)
		q := login(t, s)
		var got []string
		for len(got) < len(sent) {
			a := q.do(pollRequest(stream, topic, 0, uint64(len(got)), 100))
			if code := a.code(); code != 0 {
				if code != wire.ErrCannotReadMessage {
					t.Fatalf("byte %d: %v, want code 4011", at, code)
				}
				refused++
				break
			}
			payload, err := a.payload()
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
		if next := len(got) + 2; len(got) < len(sent) && next < len(sent) && q.do(pollRequest(stream, topic, 0, uint64(next), 100)).code() == 0 {
			if rest, _ := q.poll(pollRequest(stream, topic, 0, uint64(next), 100)); !slices.Equal(rest, sent[next:]) {
				t.Fatalf("byte %d: %q behind the damage, sent was %q", at, rest, sent[next:])
			}
			behind++
		}
		stop(t, s)
	}
	if refused == 0 || behind == 0 {
		t.Errorf("%d times damage was noticed, %d times the rest was served", refused, behind)
	}
}

// TestClusterDamageIsMended changes a byte in the middle of a follower's log while it is stopped: who reads there gets
// everything, and the log is what it was.
func TestClusterDamageIsMended(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, machines *fleet) {
		n := startNodes(machines, nil)
		r := n.login(0)
		stream, topic := n.topicOn(r, 1)
		n.settled(stream, topic)
		n.move(stream, topic, 0, 0)
		var sent []string
		for i := range 50 {
			text := fmt.Sprintf("%03d %s", i, strings.Repeat("x", 200))
			r.send(stream, topic, wire.PartitionID(0), text)
			sent = append(sent, text)
		}
		eventually(t, func() bool {
			return n.group(2, stream, topic, 0).Status().Applied == n.group(0, stream, topic, 0).Status().Applied
		})
		n.halt(2)
		file := n.only(2, segmentPattern)
		whole := n.readFile(2, file)
		n.flipBits(2, file, int64(bytes.Index(whole, []byte(sent[25]))+10), 1)
		n.restart(2)
		f := n.login(2)
		var got []string
		eventually(t, func() bool { // the partition may still be starting, and the poll empty
			more, _ := f.poll(pollRequest(stream, topic, 0, uint64(len(got)), 100))
			got = append(got, more...)
			return len(got) >= len(sent)
		})
		if !slices.Equal(got, sent) {
			t.Fatalf("%d messages: %q", len(got), got)
		}
		if !bytes.HasPrefix(n.readFile(2, file), whole) {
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
			f := newFleet(t)
			r := login(t, f.startStandalone())
			stream, topic := r.topic(1)
			for i := range 4 {
				r.send(stream, topic, wire.PartitionID(0), fmt.Sprintf("message %d", i))
			}
			f.kill(1)
			file := f.only(1, segmentPattern)
			f.flipBits(1, file, int64(bytes.Index(f.readFile(1, file), []byte("message 1"))-256-48+at), 1)
			r = login(t, f.startStandalone())
			if got, _ := r.poll(pollRequest(stream, topic, 0, 0, 10)); !slices.Equal(got, []string{"message 0"}) {
				t.Errorf("before the damage: %q", got)
			}
			r.want(pollRequest(stream, topic, 0, 1, 10), wire.ErrCannotReadMessage)
			r.send(stream, topic, wire.PartitionID(0), "message 4")
			if got, _ := r.poll(pollRequest(stream, topic, 0, 2, 10)); !slices.Equal(got, []string{"message 2", "message 3", "message 4"}) {
				t.Errorf("behind the damage: %q", got)
			}
		})
	}
}

// TestLostFirstSegment removes the oldest file of a follower's log while it is stopped: who reads there from the beginning gets
// everything, not the rest as if there had never been more. While no primary is to be had he is told to try again.
func TestLostFirstSegment(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, machines *fleet) {
		n := startNodes(machines, nil)
		r := n.login(0)
		stream, topic := r.topic(1, wire.Option{Key: "segment_size", Value: wire.Uint64Value(1 << 20)})
		n.settled(stream, topic)
		n.move(stream, topic, 0, 0)
		var sent []string
		for i := range 8 {
			text := fmt.Sprintf("%d %s", i, strings.Repeat("x", 300<<10))
			r.send(stream, topic, wire.PartitionID(0), text)
			sent = append(sent, text)
		}
		eventually(t, func() bool {
			return n.group(2, stream, topic, 0).Status().Applied == n.group(0, stream, topic, 0).Status().Applied
		})
		n.halt(2)
		files := n.glob(2, segmentPattern)
		if len(files) < 2 {
			t.Fatal(files)
		}
		if err := n.disks[2].Remove(files[0]); err != nil {
			t.Fatal(err)
		}
		for i := range 2 {
			if err := n.s[i].Host.StopGroup(t.Context(), n.group(i, stream, topic, 0).ID(), false); err != nil {
				t.Fatal(err)
			}
		}
		n.restart(2)
		f := n.login(2)
		var code wire.ErrorCode
		eventually(t, func() bool { // a partition that is still starting has nothing to show
			code = f.do(pollRequest(stream, topic, 0, 0, 100)).code()
			return code != 0
		})
		if code != wire.ErrTransientNotAccepted {
			t.Errorf("without a primary: %v", code)
		}
		for i := range 2 {
			n.halt(i)
			n.restart(i)
		}
		f = n.login(2)
		var got []string
		eventually(t, func() bool {
			more, _, err := f.tryPoll(pollRequest(stream, topic, 0, uint64(len(got)), 100))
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
