package server_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/pelletier/go-toml/v2"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/internal/testkit/speed"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

// A released client writes header and body one after the other. A stop between them is told like any other: then it repeats the send.
func TestStopInTheMiddleOfABody(t *testing.T) {
	t.Parallel()
	s := fleet.StartIn(t, t.TempDir())
	r := fleet.Login(t, s)
	stream, topic := r.NewTopic(1)
	frame := r.Frame(fleet.SendTo(t, stream, topic, 0, strings.Repeat("x", 10_000)))
	frames := &s.Gateway.Stats().Frames
	before := frames.Load()
	r.Write(frame[:1000])
	fleet.Eventually(t, func() bool { return frames.Load() > before })
	fleet.Stop(t, s)
	r.Dismissed()
}

func TestRestartKeepsEverything(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := fleet.StartIn(t, dir)
	r := fleet.Login(t, s)
	stream, topic := r.NewTopic(3)
	for i := range 30 {
		r.Send(stream, topic, wire.PartitionID(uint32(i%3)), fmt.Sprint(i))
	}
	r.Must(&wire.StoreConsumerOffset{Consumer: wire.SingleConsumer(wire.ID(1)), Stream: stream, Topic: topic, Partition: wire.SomePartition(1),
		Offset: 4, Ack: 1}, nil)
	frame := r.Frame(&wire.SendMessages{Stream: stream, Topic: topic, Partitioning: wire.PartitionID(0), Batch: fleet.Batch(t, "dup")})
	r.Write(frame)
	first := r.Read()
	session := r.Session
	fleet.Stop(t, s)
	r.Dismissed()

	for round := range 3 {
		s = fleet.StartIn(t, dir)
		q := fleet.Dial(t, s)
		q.Client = r.Client
		q.Login("iggy", "iggy")
		if q.Session <= session {
			t.Fatalf("session %d after %d", q.Session, session)
		}
		session = q.Session
		for p := range uint32(3) {
			got, _ := q.Poll(fleet.PollRequest(stream, topic, p, 0, 100))
			if want := 10; len(got) < want || got[1] != fmt.Sprint(3+p) {
				t.Fatalf("partition %d: %q", p, got)
			}
		}
		var o wire.OffsetReply
		q.Must(&wire.GetConsumerOffset{Consumer: wire.SingleConsumer(wire.ID(1)), Stream: stream, Topic: topic, Partition: wire.SomePartition(1)},
			&o)
		if o.StoredOffset != 4 {
			t.Fatalf("offset %d", o.StoredOffset)
		}
		// The request identity outlives the restart.
		q.Write(frame)
		if a := q.Read(); a.Code() != 0 || !bytes.Equal(a.Body, first.Body) {
			t.Fatalf("round %d: %x, was %x, %v", round, a.Body, first.Body, a.Code())
		}
		q.Request = uint64(1000 * (round + 1))
		if c := q.Send(stream, topic, wire.PartitionID(2), "more"); c.BaseOffset != uint64(10+round) {
			t.Fatalf("offset %d", c.BaseOffset)
		}
		fleet.Stop(t, s)
	}
}

// What was acknowledged is there after a kill, and offsets are not given twice. The load needs the real clock.
func TestKillUnderLoad(t *testing.T) {
	t.Parallel()
	machines := fleet.New(t)
	p := machines.StartStandalone()
	r := fleet.Login(t, p)
	stream, topic := r.NewTopic(2)
	acked := map[uint32]uint64{}
	for round := range 3 {
		if round > 0 {
			p = machines.StartStandalone()
		}
		stopAt := time.Now().Add(300 * time.Millisecond)
		var wg sync.WaitGroup
		var mu sync.Mutex
		for part := range uint32(2) {
			c := fleet.Login(t, p)
			wg.Go(func() {
				for i := 0; ; i++ {
					f := c.Frame(&wire.SendMessages{
						Stream: stream, Topic: topic, Partitioning: wire.PartitionID(part), Batch: fleet.Batch(t, fmt.Sprint(part)),
					})
					if _, err := c.Conn.Write(f); err != nil {
						return
					}
					a, err := c.TryRead(fleet.Patience)
					if err != nil {
						return
					}
					var sc wire.SendConfirmations
					if a.Code() != 0 || sc.Decode(a.Body) != nil {
						t.Error(a.Code())
						return
					}
					mu.Lock()
					if off := sc.Confirmations[0].BaseOffset; off < acked[part] {
						t.Errorf("offset %d of partition %d given twice", off, part)
					} else {
						acked[part] = off + 1
					}
					mu.Unlock()
				}
			})
		}
		timer := time.NewTimer(time.Until(stopAt))
		<-timer.C
		machines.Kill(1)
		wg.Wait()
	}
	p = machines.StartStandalone()
	r = fleet.Login(t, p)
	for part := range uint32(2) {
		var n uint64
		for {
			got, pm := r.Poll(fleet.PollRequest(stream, topic, part, n, 1000))
			if len(got) == 0 {
				if n < acked[part] {
					t.Fatalf("partition %d: %d messages, %d acknowledged, current %d", part, n, acked[part], pm.CurrentOffset)
				}
				break
			}
			n += uint64(len(got))
		}
		t.Logf("partition %d: %d messages, %d acknowledged", part, n, acked[part])
	}
}

// TestStopDismissesClients: a node that stops says so to clients that do not know it by themselves, before they ask and whatever they ask.
// They can tell that nothing of it was done, and do it elsewhere.
func TestStopDismissesClients(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, testStopDismissesClients)
}

func testStopDismissesClients(t *testing.T, f *fleet.Fleet) {
	s := f.StartStandalone()
	released, own := fleet.Login(t, s), fleet.Login(t, s)
	own.Capabilities(wire.WantFence)
	released.Must(&wire.CreateStream{Name: "before"}, nil)
	closed := make(chan error, 1)
	go func() { closed <- s.Close(context.Background()) }()
	if a := released.Read(); a.Eviction != wire.EvictNoSession || a.EvictionHeader.Client != released.Client {
		t.Errorf("the client is told %+v", a)
	}
	for range 2 {
		if a := released.Do(&wire.CreateStream{Name: "after"}); a.Eviction != wire.EvictNoSession {
			t.Errorf("a request after that ends with %+v", a)
		}
	}
	own.Closed()
	if err := <-closed; err != nil {
		t.Fatal(err)
	}
	s = f.StartStandalone()
	var streams wire.Streams
	fleet.Login(t, s).Must(&wire.GetStreams{}, &streams)
	if len(streams.Streams) != 1 {
		t.Errorf("there are %d streams", len(streams.Streams))
	}
}

// Every write of the process survives a kill: a copy of the files taken while the
// node runs starts, and has what was acknowledged before.
func TestCopyOfARunningNodeStarts(t *testing.T) {
	t.Parallel()
	mem := fleet.SmallDisk(1)
	s := fleet.Start(t, func(c *server.Config) { c.Path = "/node" }, fleet.WithFS(mem))
	r := fleet.Login(t, s)
	stream, topic := r.NewTopic(2)
	for i := range 20 {
		r.Send(stream, topic, wire.PartitionID(uint32(i%2)), fmt.Sprint(i))
		if i%5 != 4 {
			continue
		}
		clone := fleet.Start(t, func(c *server.Config) { c.Path = "/node" }, fleet.WithFS(mem.KillClone()))
		q := fleet.Login(t, clone)
		for p := range uint32(2) {
			if got, _ := q.Poll(fleet.PollRequest(stream, topic, p, 0, 100)); len(got) != (i+2-int(p))/2 {
				t.Fatalf("after %d sends partition %d has %q", i+1, p, got)
			}
		}
		q.Send(stream, topic, wire.PartitionID(0), "more")
	}
}

// A topic outlives a power cut by default.
func TestPowerCut(t *testing.T) {
	t.Parallel()
	mem := fleet.SmallDisk(7)
	s := fleet.Start(t, func(c *server.Config) { c.Path = "/node" }, fleet.WithFS(mem))
	r := fleet.Login(t, s)
	stream, topic := r.NewTopic(1)
	for i := range 15 {
		r.Send(stream, topic, wire.PartitionID(0), fmt.Sprint(i))
		if i%5 != 4 {
			continue
		}
		clone := fleet.Start(t, func(c *server.Config) { c.Path = "/node" }, fleet.WithFS(mem.CrashClone(uint64(i))))
		q := fleet.Login(t, clone)
		if got, _ := q.Poll(fleet.PollRequest(stream, topic, 0, 0, 100)); len(got) != i+1 {
			t.Fatalf("%d of %d messages", len(got), i+1)
		}
	}
}

func TestDeletedPartitionsLeaveNoFiles(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := fleet.StartIn(t, dir)
	r := fleet.Login(t, s)
	stream, topic := r.NewTopic(2)
	r.Send(stream, topic, wire.PartitionID(0), "old")
	r.Must(&wire.DeleteTopic{Stream: stream, Topic: topic}, nil)
	// The same numbers again: nothing of the old topic shows.
	var td wire.TopicDetails
	r.Must(&wire.CreateTopic{Stream: stream, PartitionsCount: 2, Name: "again"}, &td)
	if got, _ := r.Poll(fleet.PollRequest(stream, wire.ID(td.ID), 0, 0, 10)); len(got) != 0 {
		t.Fatal(got)
	}
	if c := r.Send(stream, wire.ID(td.ID), wire.PartitionID(0), "new"); c.BaseOffset != 0 {
		t.Fatal(c)
	}
	fleet.Stop(t, s)
	// A leftover of a partition that nobody knows, and a directory that is not ours.
	leftover := filepath.Join(dir, "streams", "5", "topics", "5", "partitions", "0-2")
	foreign := filepath.Join(dir, "streams", "5", "topics", "5", "partitions", "notes")
	// A loss of power can bring back, empty, any directory that was above a deleted partition.
	empty := []string{"6", "7/topics", "8/topics/0", "9/topics/0/partitions"}
	made := []string{leftover, foreign}
	for _, d := range empty {
		made = append(made, filepath.Join(dir, "streams", d))
	}
	for _, d := range made {
		if err := os.MkdirAll(d, 0o750); err != nil {
			t.Fatal(err)
		}
	}
	s = fleet.StartIn(t, dir)
	fleet.Eventually(t, func() bool { _, err := os.Stat(leftover); return os.IsNotExist(err) })
	for _, d := range empty {
		fleet.Eventually(t, func() bool { _, err := os.Stat(filepath.Join(dir, "streams", d[:1])); return os.IsNotExist(err) })
	}
	if _, err := os.Stat(foreign); err != nil {
		t.Error("a foreign directory was removed")
	}
	if got, _ := fleet.Login(t, s).Poll(fleet.PollRequest(stream, wire.ID(td.ID), 0, 0, 10)); len(got) != 1 {
		t.Fatal(got)
	}
	fleet.Stop(t, s)
}

func TestSecondNodeOnADirectory(t *testing.T) {
	t.Parallel()
	s := fleet.Start(t, nil)
	_, err := fleet.TryStart(t, func(c *server.Config) { c.Path = s.Config.Path })
	if err == nil || !strings.Contains(err.Error(), s.Config.Path) || !strings.Contains(err.Error(), "another process") {
		t.Fatal(err)
	}
	_, err = fleet.TryStart(t, func(c *server.Config) { c.Path = s.Config.Path; c.Fresh = true })
	if err == nil || !strings.Contains(err.Error(), s.Config.Path) {
		t.Fatal(err)
	}
	fleet.Login(t, s).Must(&wire.GetStreams{}, nil)
}

func TestFresh(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := fleet.StartIn(t, dir)
	fleet.Login(t, s).NewTopic(1)
	fleet.Stop(t, s)
	s = fleet.Start(t, func(c *server.Config) { c.Path = dir; c.Fresh = true })
	var list wire.Streams
	fleet.Login(t, s).Must(&wire.GetStreams{}, &list)
	if len(list.Streams) != 0 {
		t.Fatal(list)
	}
}

// A directory that never was a node's keeps its files.
func TestFreshLeavesForeignFiles(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	mine := filepath.Join(dir, "sub", "mine.txt")
	if err := os.Mkdir(filepath.Dir(mine), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(mine, []byte("mine"), 0o600); err != nil {
		t.Fatal(err)
	}
	_, err := fleet.TryStart(t, func(c *server.Config) { c.Path = dir; c.Fresh = true })
	if err == nil || !strings.Contains(err.Error(), dir) || !strings.Contains(err.Error(), "node.meta") {
		t.Fatal(err)
	}
	if b, err := os.ReadFile(mine); err != nil || string(b) != "mine" {
		t.Fatal(string(b), err)
	}
	if entries, err := os.ReadDir(dir); err != nil || len(entries) != 1 {
		t.Fatal(entries, err)
	}
}

func TestWrongConfigurationOpensNothing(t *testing.T) {
	t.Parallel()
	busy, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = busy.Close() }()
	for name, tt := range map[string]struct {
		change func(*server.Config)
		want   string
	}{
		"cluster of none":   {func(c *server.Config) { c.Cluster.Enabled, c.ReplicaID = true, 0 }, "--replica-id"},
		"not in the roster": {func(c *server.Config) { fleet.ClusterOf(c, "127.0.0.1"); c.ReplicaID = 1 }, "--replica-id"},
		"open to strangers": {func(c *server.Config) { fleet.ClusterOf(c, "192.0.2.1") }, "cluster.auth.enabled"},
		"short secret": {func(c *server.Config) {
			fleet.ClusterOf(c, "192.0.2.1")
			c.Cluster.AuthEnabled = true
			c.Cluster.Secret = "short"
		},
			"cluster.auth.shared_secret"},
		"root of a cluster": {func(c *server.Config) { fleet.ClusterOf(c, "127.0.0.1"); c.Root.Default = false }, "WHIPPET_ROOT_USERNAME"},
		"encryption":        {func(c *server.Config) { c.Crypt.Enabled = true }, "encryption.enabled"},
		"no transport":      {func(c *server.Config) { c.TCP.Enabled = false }, "tcp.enabled"},
		"port taken":        {func(c *server.Config) { c.TCP.Address = busy.Addr().String() }, "tcp.address"},
		"port of a member taken": {func(c *server.Config) {
			fleet.ClusterOf(c, "127.0.0.1")
			c.Cluster.Nodes[0].Ports.TCP = uint16(busy.Addr().(*net.TCPAddr).Port)
		}, "ports.tcp of n0"},
		"no certificate": {func(c *server.Config) {
			c.TCP.TLS.Enabled = true
			c.TCP.TLS.SelfSigned = false
			c.TCP.TLS.CertFile = "/none"
		},
			"tcp.tls.cert_file"},
		"telemetry": {func(c *server.Config) { c.Telemetry.Enabled = true }, "telemetry.enabled"},
		"no authority": {func(c *server.Config) {
			fleet.ClusterOf(c, "127.0.0.1")
			c.Cluster.AuthEnabled, c.Cluster.Secret = true, strings.Repeat("x", 32)
			c.Cluster.TLS.Enabled = true
		}, "cluster.tls.ca_file"},
		"half a root":       {func(c *server.Config) { c.Root.Default = false; c.Root.Username = "admin" }, "WHIPPET_ROOT_PASSWORD"},
		"short root":        {func(c *server.Config) { c.Root.Username = "ad" }, "WHIPPET_ROOT_USERNAME"},
		"directory is file": {func(c *server.Config) { c.Path = "/dev/null/x" }, "/dev/null"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "data")
			_, err := fleet.TryStart(t, func(c *server.Config) { c.Path = dir; tt.change(c) })
			if err == nil || !strings.Contains(err.Error(), tt.want) {
				t.Fatalf("%v lacks %s", err, tt.want)
			}
			if _, err := os.Stat(dir); err == nil {
				t.Error("data directory was made")
			}
		})
	}
}

func TestRuntimeConfiguration(t *testing.T) {
	t.Parallel()
	key := base64.StdEncoding.EncodeToString([]byte("a key that must not be told, ever"[:32]))
	s := fleet.Start(t, func(c *server.Config) { c.Crypt.Key = key; c.Cluster.Secret = "very-secret" })
	text, err := os.ReadFile(filepath.Join(s.Config.Path, "runtime", "current_config.toml"))
	if err != nil {
		t.Fatal(err)
	}
	var m struct {
		TCP struct{ Address string }
	}
	if err := toml.Unmarshal(text, &m); err != nil || m.TCP.Address != s.Addr().String() || strings.Contains(string(text), "very-secret") ||
		strings.Contains(string(text), key) {
		t.Fatalf("%v\n%s", err, text)
	}
}

func TestTLS(t *testing.T) {
	t.Parallel()
	s := fleet.Start(t, func(c *server.Config) { c.TCP.TLS.Enabled, c.TCP.TLS.SelfSigned = true, true })
	nc, err := tls.Dial("tcp", s.Addr().String(), &tls.Config{InsecureSkipVerify: true})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = nc.Close() }()
	r := &fleet.Raw{T: t, Conn: nc, Client: wire.NewID()}
	r.Login("iggy", "iggy")
	stream, topic := r.NewTopic(1)
	r.Send(stream, topic, wire.PartitionID(0), "a", "b")
	if got, _ := r.Poll(fleet.PollRequest(stream, topic, 0, 0, 10)); len(got) != 2 {
		t.Fatal(got)
	}
	plain := fleet.Dial(t, s)
	plain.Write(plain.Frame(&wire.Ping{}))
	_ = plain.Conn.SetReadDeadline(time.Now().Add(fleet.Patience))
	if a, err := plain.TryRead(fleet.Patience); err == nil {
		t.Fatalf("plain text answered: %+v", a.Header)
	}
}

// A stop under load answers what it has read, keeps what it acknowledged, and is quick.
func TestCloseUnderLoad(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s, err := fleet.TryStart(t, func(c *server.Config) { c.Path = dir })
	if err != nil {
		t.Fatal(err)
	}
	setup := fleet.Login(t, s)
	stream, topic := setup.NewTopic(1)
	var mu sync.Mutex
	acked := 0
	var wg sync.WaitGroup
	for range 4 {
		c := fleet.Login(t, s)
		wg.Go(func() {
			for {
				f := c.Frame(&wire.SendMessages{Stream: stream, Topic: topic, Partitioning: wire.PartitionID(0), Batch: fleet.Batch(t, "x")})
				if _, err := c.Conn.Write(f); err != nil {
					return
				}
				a, err := c.TryRead(fleet.Patience)
				if err != nil {
					return
				}
				if a.Code() == 0 && a.Eviction == 0 {
					mu.Lock()
					acked++
					mu.Unlock()
				}
			}
		})
	}
	fleet.Eventually(t, func() bool { mu.Lock(); defer mu.Unlock(); return acked > 500 })
	began := time.Now()
	fleet.Stop(t, s)
	if d := time.Since(began); d > 3*time.Second {
		speed.Missed(t, "close took %v", d)
	}
	wg.Wait()
	s = fleet.Start(t, func(c *server.Config) { c.Path = dir })
	_, pm := fleet.Login(t, s).Poll(fleet.PollRequest(stream, topic, 0, 0, 1))
	if int(pm.CurrentOffset)+1 < acked {
		t.Fatalf("%d messages, %d acknowledged", pm.CurrentOffset+1, acked)
	}
}

// On a full disk sends fail with a code that says so, polls go on, and sends work
// again when there is room.
func TestFullDisk(t *testing.T) {
	if testing.Short() {
		t.Skip("large payloads are slow under the race detector")
	}
	t.Parallel()
	mem := vfs.NewMem(3)
	mem.SetCapacity(24 << 20)
	s := fleet.Start(t, func(c *server.Config) { c.Path = "/node" }, fleet.WithFS(mem))
	r := fleet.Login(t, s)
	stream, topic := r.NewTopic(2)
	r.Send(stream, topic, wire.PartitionID(1), "kept")
	payload := string(make([]byte, 256<<10))
	full := false
	for range 200 {
		a := r.Do(&wire.SendMessages{Stream: stream, Topic: topic, Partitioning: wire.PartitionID(0), Batch: fleet.Batch(t, payload)})
		if a.Code() != 0 {
			if a.Header.Status != wire.ErrCannotAppendMessage {
				t.Fatal(a.Code())
			}
			full = true
			break
		}
	}
	if !full {
		t.Fatal("the disk did not fill up")
	}
	if got, _ := r.Poll(fleet.PollRequest(stream, topic, 1, 0, 10)); len(got) != 1 || got[0] != "kept" {
		t.Fatal(got)
	}
	if got, _ := r.Poll(fleet.PollRequest(stream, topic, 0, 0, 1)); len(got) != 1 {
		t.Fatal(len(got))
	}
	mem.SetCapacity(512 << 20)
	fleet.Eventually(t, func() bool {
		a := r.Do(&wire.SendMessages{Stream: stream, Topic: topic, Partitioning: wire.PartitionID(0), Batch: fleet.Batch(t, payload)})
		return a.Code() == 0
	})
	r.Must(&wire.CreateStream{Name: "again"}, nil)
}

// TestReplayOnAFullDisk: what was done before the disk was full is answered as it was then, and consumers get on, which lets retention
// make room.
func TestReplayOnAFullDisk(t *testing.T) {
	if testing.Short() {
		t.Skip("large payloads are slow under the race detector")
	}
	t.Parallel()
	mem := vfs.NewMem(3)
	mem.SetCapacity(24 << 20)
	s := fleet.Start(t, func(c *server.Config) { c.Path = "/node" }, fleet.WithFS(mem))
	r := fleet.Login(t, s)
	stream, topic := r.NewTopic(1)
	var frames [][]byte
	var first []fleet.Answer
	for _, q := range []wire.Request{
		&wire.CreateStream{Name: "once"},
		fleet.SendTo(t, stream, topic, 0, "kept"),
		&wire.StoreConsumerOffset{Consumer: wire.SingleConsumer(wire.ID(7)), Stream: stream, Topic: topic, Partition: wire.SomePartition(0),
			Offset: 0, Ack: 1},
	} {
		frame := r.Frame(q)
		r.Write(frame)
		a := r.Read()
		if a.Code() != 0 {
			t.Fatalf("%s: %v", q.Code(), a.Code())
		}
		frames, first = append(frames, frame), append(first, a)
	}
	other := fleet.Login(t, s)
	small := fleet.SendTo(t, stream, topic, 0, "x")
	for _, fill := range []*wire.SendMessages{fleet.SendTo(t, stream, topic, 0, string(make([]byte, 256<<10))),
		fleet.SendTo(t, stream, topic, 0, string(make([]byte, 4<<10))), small} {
		for other.Do(fill).Code() == 0 {
		}
	}
	other.Want(small, wire.ErrCannotAppendMessage)
	for i, frame := range frames {
		if i == 1 {
			r.Reconnect()
		}
		r.Write(frame)
		if again := r.Read(); again.Code() != 0 || !slices.Equal(again.Body, first[i].Body) {
			t.Errorf("request %d: the replay is answered %v with % x, the first was with % x", i, again.Code(), again.Body, first[i].Body)
		}
	}
	poll := fleet.PollRequest(stream, topic, 0, 0, 2)
	poll.AutoCommit = true
	if got, _ := r.Poll(poll); len(got) != 2 || got[0] != "kept" {
		t.Errorf("a poll with auto-commit has %d messages", len(got))
	}
	other.Want(small, wire.ErrCannotAppendMessage)
}

func TestCloseTwiceAndCancelledStart(t *testing.T) {
	t.Parallel()
	s := fleet.Start(t, nil)
	if err := s.Close(context.Background()); err != nil {
		t.Fatal(err)
	}
	if err := s.Close(context.Background()); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	cfg := server.DefaultConfig()
	cfg.Path, cfg.TCP.Address = filepath.Join(t.TempDir(), "x"), "127.0.0.1:0"
	cfg.HTTP.Enabled = false
	if _, err := server.Start(ctx, cfg, server.WithLogger(slog.New(slog.DiscardHandler))); err == nil {
		t.Fatal("started")
	}
}

// A node whose metadata cannot be flushed for a long time says so. Another one that is started on its directory has everything.
func TestFailedMetadata(t *testing.T) {
	t.Parallel()
	var broken atomic.Bool
	mem := fleet.SmallDisk(1)
	fs := vfs.NewFaulty(mem, func(op vfs.Op) error {
		if op.Kind == vfs.OpSync && strings.Contains(op.Name, "/metadata/") && broken.Load() {
			return syscall.EIO
		}
		return nil
	})
	at := func(c *server.Config) { c.Path = "/node" }
	s := fleet.Start(t, at, fleet.WithFS(fs), func(o *fleet.Setup) { o.StallLimit = 100 * time.Millisecond })
	r := fleet.Login(t, s)
	stream, _ := r.NewTopic(1)
	select {
	case err := <-s.Failed():
		t.Fatalf("a node that is well has failed: %v", err)
	default:
	}
	broken.Store(true)
	r.Write(r.Frame(&wire.CreateTopic{Stream: stream, Name: "more", PartitionsCount: 1}))
	if err := <-s.Failed(); !errors.Is(err, syscall.EIO) {
		t.Errorf("the node failed with %v", err)
	}
	broken.Store(false)
	fleet.Stop(t, s)
	fleet.Login(t, fleet.Start(t, at, fleet.WithFS(mem))).Must(&wire.CreateTopic{Stream: stream, Name: "again", PartitionsCount: 1}, nil)
}
