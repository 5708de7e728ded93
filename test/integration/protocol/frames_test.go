package protocol

import (
	"bytes"
	"encoding/binary"
	"io"
	"net"
	"runtime"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

// sized is a ping whose size field says something else.
func sized(r *fleet.Raw, size uint32) []byte {
	f := r.Frame(&wire.Ping{})
	binary.LittleEndian.PutUint32(f[48:], size)
	return f
}

func TestFramesThatEndTheConnection(t *testing.T) {
	t.Parallel()
	s := fleet.Start(t, nil)
	change := func(at int, v ...byte) func(*fleet.Raw) []byte {
		return func(r *fleet.Raw) []byte {
			f := wire.AppendCommand(nil, wire.RequestHeader{Client: r.Client, Session: 5, Request: 5}, &wire.CreateStream{Name: "x"})
			copy(f[at:], v)
			return f
		}
	}
	zeros := make([]byte, 16)
	tests := []struct {
		name  string
		frame func(*fleet.Raw) []byte
	}{
		{"size 0", func(r *fleet.Raw) []byte { return sized(r, 0) }},
		{"size 1", func(r *fleet.Raw) []byte { return sized(r, 1) }},
		{"size 255", func(r *fleet.Raw) []byte { return sized(r, 255) }},
		{"size above the limit", func(r *fleet.Raw) []byte { return sized(r, 64<<20+1) }},
		{"size 2^31", func(r *fleet.Raw) []byte { return sized(r, 1<<31) }},
		{"size 2^32-1", func(r *fleet.Raw) []byte { return sized(r, 1<<32-1) }},
		{"unknown command byte", change(60, 30)},
		{"command byte 255", change(60, 255)},
		{"a reply", change(60, 8)},
		{"an eviction", change(60, 13)},
		{"a replica's frame", change(60, 6)},
		{"client 0", change(128, zeros...)},
		{"operation 0", change(176, 0)},
		{"operation 4", change(176, 4)},
		{"operation 151", change(176, 151)},
		{"operation 163", change(176, 163)},
		{"operation 255", change(176, 255)},
		{"session 0", change(184, zeros[:8]...)},
		{"request 0", change(168, zeros[:8]...)},
		{"register with a session", change(176, 1)},
		{"text", func(*fleet.Raw) []byte { return bytes.Repeat([]byte("GET / HTTP/1.1\r\n"), 20) }},
		{"zeros", func(*fleet.Raw) []byte { return make([]byte, 512) }},
	}
	before := s.Gateway.Stats().Malformed.Load()
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			r := fleet.Dial(t, s)
			r.Write(tt.frame(r))
			r.Closed()
		})
	}
	if n := s.Gateway.Stats().Malformed.Load() - before; n != uint64(len(tests)) {
		t.Errorf("%d of %d counted", n, len(tests))
	}
	fleet.Login(t, s).Must(&wire.GetStreams{}, nil)
}

// A frame that ends anywhere gets no answer and leaves nothing behind.
func TestTruncatedAtEveryByte(t *testing.T) {
	t.Parallel()
	s := fleet.Start(t, nil)
	r := fleet.Login(t, s)
	stream, topic := r.NewTopic(1)
	whole := r.Frame(&wire.SendMessages{Stream: stream, Topic: topic, Partitioning: wire.PartitionID(0), Batch: fleet.Batch(t, "x")})
	for n := 0; n < len(whole); n += 1 + n/300*7 {
		c := fleet.Dial(t, s)
		c.Write(whole[:n])
		if err := c.Conn.(*net.TCPConn).CloseWrite(); err != nil {
			t.Fatal(err)
		}
		c.Closed()
		_ = c.Conn.Close()
	}
	fleet.Eventually(t, func() bool { return s.Gateway.Stats().Active.Load() == 1 && s.Broker.ConnectionCount() == 1 })
	if got, _ := r.Poll(fleet.PollRequest(stream, topic, 0, 0, 10)); len(got) != 0 {
		t.Fatal(got)
	}
}

// Each command with its body cut at every byte, and with bytes behind it: one
// answer each, and a node that starts again on what it logged.
func TestBodiesOfEveryLength(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s, err := fleet.TryStart(t, func(c *server.Config) { c.Path = dir })
	if err != nil {
		t.Fatal(err)
	}
	r := fleet.Login(t, s)
	id, name := wire.ID(0), wire.Name("name")
	cons := wire.SingleConsumer(wire.ID(1))
	for _, req := range []wire.Request{
		&wire.CreateStream{Name: "stream", Options: wire.Options{}}, &wire.UpdateStream{Stream: id, Name: "other"}, &wire.GetStream{Stream: name},
		&wire.CreateTopic{Stream: id, PartitionsCount: 1, Name: "topic",
			Options: wire.Options{{Key: wire.OptSegmentSize, Value: wire.Uint64Value(1 << 20)}}},
		&wire.UpdateTopic{Stream: id, Topic: id, Name: "topic2"}, &wire.GetTopic{Stream: id, Topic: name}, &wire.GetTopics{Stream: name},
		&wire.CreatePartitions{Stream: id, Topic: id, PartitionsCount: 1}, &wire.DeletePartitions{Stream: id, Topic: id, PartitionsCount: 1},
		fleet.PollRequest(id, id, 0, 0, 10), &wire.GetConsumerOffset{Consumer: cons, Stream: id, Topic: id, Partition: wire.SomePartition(0)},
		&wire.StoreConsumerOffset{Consumer: cons, Stream: id, Topic: id, Partition: wire.SomePartition(0), Ack: 1},
		&wire.DeleteConsumerOffset{Consumer: cons, Stream: id, Topic: id, Partition: wire.SomePartition(0), Ack: 1},
		&wire.AttachConsumerSession{Attachment: wire.Attachment{ClientID: r.Client, Session: 1}}, &wire.GetClient{ClientID: 1},
		&wire.DescribeOptions{Scope: 1},
		&wire.Capabilities{Version: 1}, &wire.ClusterStatus{}, &wire.SendMessages{Stream: id, Topic: id, Partitioning: wire.PartitionID(0),
			Batch: fleet.Batch(t, "x")},
		&wire.CreateUser{Username: "user", Password: "password"}, &wire.DeleteTopic{Stream: id, Topic: id}, &wire.DeleteStream{Stream: id},
	} {
		body := req.Append(nil)
		step := 1 + len(body)/60
		var out []byte
		n := 0
		for cut := 0; cut <= len(body); cut += step {
			h := r.Header(req.Code())
			h.SetCommand(req.Code(), body[:cut])
			out = wire.AppendRequest(out, h, body[:cut])
			n++
		}
		for _, more := range [][]byte{{0}, {0xff}, bytes.Repeat([]byte{0xff}, 300)} {
			long := append(bytes.Clone(body), more...)
			h := r.Header(req.Code())
			h.SetCommand(req.Code(), long)
			out = wire.AppendRequest(out, h, long)
			n++
		}
		sent := make(chan error, 1)
		go func() {
			_, err := r.Conn.Write(out)
			sent <- err
		}()
		for range n {
			r.Read()
		}
		if err := <-sent; err != nil {
			t.Fatal(err)
		}
	}
	r.Must(&wire.Ping{}, nil)
	fleet.Stop(t, s)
	if s, err = fleet.TryStart(t, func(c *server.Config) { c.Path = dir }); err != nil {
		t.Fatal(err)
	}
	fleet.Login(t, s).Must(&wire.GetStreams{}, nil)
	fleet.Stop(t, s)
}

func TestSlowBytes(t *testing.T) {
	t.Parallel()
	s := fleet.Start(t, nil)
	r := fleet.Dial(t, s)
	f := r.Frame(fleet.LoginBody("iggy", "iggy"))
	for i := range f {
		r.Write(f[i : i+1])
	}
	if a := r.Read(); a.Code() != 0 {
		t.Fatal(a.Code())
	}
}

func TestUnfinishedFramesAreCutOff(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, testUnfinishedFramesAreCutOff)
}

func testUnfinishedFramesAreCutOff(t *testing.T, f *fleet.Fleet) {
	s := f.StartStandalone(func(c *server.Config) { c.Bus.HandshakeGrace = 50 * time.Millisecond })
	r := fleet.Dial(t, s)
	r.Write(r.Frame(&wire.Ping{})[:100])
	r.Closed()
	// Silence between frames is no reason.
	q := fleet.Login(t, s)
	time.Sleep(200 * time.Millisecond) // virtual
	q.Must(&wire.Ping{}, nil)
}

// A connection that announces a large body and sends little of it holds little memory.
func TestHalfOpenBodiesHoldLittleMemory(t *testing.T) {
	s := fleet.Start(t, nil)
	heap := func() uint64 {
		runtime.GC()
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return m.HeapAlloc
	}
	const conns = 12
	bound := make([]*fleet.Raw, conns)
	for i := range bound {
		bound[i] = fleet.Login(t, s)
	}
	before := heap()
	for i := range conns {
		h := bound[i].Header(wire.CodeSendMessages)
		h.Operation = wire.OpSendMessages
		frame := wire.AppendRequest(nil, h, make([]byte, 5000))
		binary.LittleEndian.PutUint32(frame[48:], 64<<20)
		bound[i].Write(frame)
		// Before sign-in not even that is kept.
		u := fleet.Dial(t, s)
		u.Write(frame)
	}
	bound[0].T.Logf("connections: %d", s.Gateway.Stats().Active.Load())
	other := fleet.Login(t, s)
	other.Must(&wire.GetStreams{}, nil)
	if grown := int64(heap()) - int64(before); grown > conns*3<<20/2 {
		t.Errorf("%d half-open bodies of 64 MiB hold %d KiB", conns, grown>>10)
	}
}

// Before sign-in a large body is read away, and the request answered as without it.
func TestLargeBodyBeforeSignIn(t *testing.T) {
	t.Parallel()
	s := fleet.Start(t, nil)
	r := fleet.Dial(t, s)
	body := make([]byte, 1<<20)
	if a := r.Bare(r.Replicated(wire.OpSendMessages), body); a.Eviction != wire.EvictNoSession {
		t.Fatal(a.Eviction)
	}
	if a := r.Bare(r.NonReplicated(wire.CodePollMessages), body); a.Header.Status != wire.ErrUnauthenticated {
		t.Fatal(a.Header.Status)
	}
	if a := r.Bare(wire.RequestHeader{Client: r.Client, Operation: wire.OpRegister}, body); a.Eviction != wire.EvictMalformedLogin {
		t.Fatal(a.Eviction)
	}
	r.Login("iggy", "iggy")
}

// The largest batch that a frame holds goes through, in the body's growing buffers too.
func TestLargestFrame(t *testing.T) {
	if testing.Short() {
		t.Skip("large payloads are slow under the race detector")
	}
	t.Parallel()
	s := fleet.Start(t, func(c *server.Config) { c.Bus.MaxMessage = 8 << 20 })
	r := fleet.Login(t, s)
	stream, topic := r.NewTopic(1)
	req := &wire.SendMessages{Stream: stream, Topic: topic, Partitioning: wire.PartitionID(0), Batch: fleet.Batch(t, "x")}
	overhead := len(r.Frame(req)) - 1
	payload := string(bytes.Repeat([]byte("payload."), 1<<20))[:8<<20-overhead]
	r.Send(stream, topic, wire.PartitionID(0), payload)
	// The reply is larger by 16 bytes of prefix less the send's metadata: a first message is served all the same.
	got, _ := r.Poll(fleet.PollRequest(stream, topic, 0, 0, 1))
	if len(got) != 1 || got[0] != payload {
		t.Fatal("payload changed on the way")
	}
	r.Write(sized(r, 8<<20+1))
	r.Closed()
}

func TestConnectionLimit(t *testing.T) {
	t.Parallel()
	s := fleet.Start(t, func(c *server.Config) { c.Bus.MaxConnections = 3 })
	for range 3 {
		fleet.Dial(t, s).Must(&wire.Ping{}, nil)
	}
	fleet.Dial(t, s).Closed()
	if s.Gateway.Stats().Refused.Load() != 1 {
		t.Error("not counted")
	}
}

// A client that sends and does not read is held back, not served from memory without bound.
func TestClientThatDoesNotRead(t *testing.T) {
	s := fleet.Start(t, func(c *server.Config) { c.Bus.ClientQueue = 16 })
	r := fleet.Login(t, s)
	stream, topic := r.NewTopic(1)
	big := string(make([]byte, 512<<10))
	r.Send(stream, topic, wire.PartitionID(0), big)
	frames := bytes.Repeat(r.Frame(fleet.PollRequest(stream, topic, 0, 0, 1)), 5000)
	_ = r.Conn.SetWriteDeadline(time.Now().Add(2 * time.Second))
	n, err := r.Conn.Write(frames)
	t.Logf("%d of %d bytes taken, %v", n, len(frames), err)
	other := fleet.Login(t, s)
	other.Must(&wire.GetStreams{}, nil)
	runtime.GC() // the garbage of earlier tests
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	if m.HeapAlloc > 200<<20 {
		t.Errorf("heap %d MiB", m.HeapAlloc>>20)
	}
	_ = r.Conn.Close()
	fleet.Eventually(t, func() bool { return s.Gateway.Stats().Active.Load() == 1 })
}

func TestManyConnections(t *testing.T) {
	s := fleet.Start(t, nil)
	const n = 1500
	before := runtime.NumGoroutine() // includes the parallel tests that wait for their turn
	for range n {
		fleet.Dial(t, s).Must(&wire.Ping{}, nil)
	}
	fleet.Eventually(t, func() bool { return s.Gateway.Stats().Active.Load() == n })
	if g := runtime.NumGoroutine() - before; g > n+100 {
		t.Errorf("%d goroutines for %d idle connections", g, n)
	}
}

// Replies to what was read come before the connection ends.
func TestHalfClose(t *testing.T) {
	t.Parallel()
	s := fleet.Start(t, nil)
	r := fleet.Login(t, s)
	stream, topic := r.NewTopic(1)
	var out []byte
	for range 20 {
		out = append(out, r.Frame(&wire.SendMessages{
			Stream: stream, Topic: topic, Partitioning: wire.PartitionID(0), Batch: fleet.Batch(t, "x"),
		})...)
	}
	r.Write(out)
	if err := r.Conn.(*net.TCPConn).CloseWrite(); err != nil {
		t.Fatal(err)
	}
	for range 20 {
		if a := r.Read(); a.Code() != 0 {
			t.Fatal(a.Code())
		}
	}
	if n, _ := io.Copy(io.Discard, r.Conn); n != 0 {
		t.Fatal(n)
	}
}
