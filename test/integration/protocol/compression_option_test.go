package protocol

import (
	"slices"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

func compressionType(value string) wire.Option {
	return wire.Option{Key: wire.OptCompressionType, Value: wire.StringValue(value)}
}

// Sends of both protocols, local and forwarded, on encrypted replicas. Each is repeated after the codec has changed.
func TestServerCompressionInACluster(t *testing.T) {
	fleet.OnEitherClock(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartNodes(f, func(c *server.Config) {
			c.Crypt.Enabled, c.Crypt.Key = true, "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA="
		})
		fleet.Eventually(t, func() bool {
			return !slices.ContainsFunc(n.S, func(s *fleet.Node) bool { return !s.Machine.Catalog().InService() })
		})
		admin := n.Login(0)
		stream, topic := n.TopicOn(admin, 1, compressionType("zstd"))
		var sent []string
		var repeats []func()
		for i, s := range n.S {
			payload, offset := strings.Repeat(string(rune('a'+i)), 10_000), uint64(len(sent))
			sent = append(sent, payload, payload)
			old, idempotent := &partitionWriter{Raw: n.Login(i)}, newPartitionWriter(t, s, stream, topic)
			old.Must(&wire.Capabilities{Version: 1}, new(wire.CapabilitiesReply)) // a retry then needs no earlier failure
			frame := old.Frame(fleet.SendTo(t, stream, topic, 0, payload))
			send := func() {
				var got wire.SendConfirmations
				if reply, err := old.decided(frame).Payload(); err != nil || got.Decode(reply) != nil || got.Confirmations[0].BaseOffset != offset {
					t.Fatalf("node %d: %+v, %v; want offset %d", i, got, err, offset)
				}
				idempotent.wantOffset(offset+1, 1, uint32(i), payload)
			}
			send()
			repeats = append(repeats, send)
		}
		for _, codec := range []string{"lz4", "none"} {
			update := &wire.UpdateTopic{Stream: stream, Topic: topic, Name: "t", Options: wire.Options{compressionType(codec)}}
			if code := (&partitionWriter{Raw: admin}).decided(admin.Frame(update)).Code(); code != 0 {
				t.Fatalf("change to %s: %v", codec, code)
			}
			for _, send := range repeats {
				send()
			}
		}

		for i, s := range n.S {
			var got []string
			reader := n.Login(i)
			fleet.Eventually(t, func() bool {
				got, _, _ = reader.TryPoll(fleet.PollRequest(stream, topic, 0, 0, 100))
				return len(got) >= len(sent)
			})
			if !slices.Equal(got, sent) {
				t.Errorf("node %d has %.3q", i, got)
			}
			if size := s.Store.Running()[0].Stats().Bytes; size > 10_000 {
				t.Errorf("node %d stores %d bytes", i, size)
			}
			f := s.Broker.Metrics()
			if c, held := f.Compression, f.Memory[memory.Compression].Used(); c.InputBytes < 20_000 || c.OutputBytes > c.InputBytes/10 || held != 0 {
				t.Errorf("node %d: %+v, and %d bytes are still charged", i, c, held)
			}
		}
	})
}

func TestServerCompressionWaitsForMemory(t *testing.T) {
	t.Parallel()
	s := fleet.Start(t, nil)
	fleet.Eventually(t, func() bool { return s.Machine.Catalog().InService() })
	w, account := fleet.Login(t, s), &s.Broker.Metrics().Memory[memory.Compression]
	stream, topic := w.NewTopic(1, compressionType("lz4"))
	account.Add(account.Size)
	w.Write(w.Frame(fleet.SendTo(t, stream, topic, 0, strings.Repeat("x", 10_000))))
	fleet.Eventually(t, func() bool { return account.Waiting() == 1 })
	account.Give(account.Size)
	if code, c := w.Read().Code(), s.Broker.Metrics().Compression; code != 0 || c.OutputBytes == 0 || c.OutputBytes > 1000 {
		t.Errorf("status %v after compressing %+v", code, c)
	}
}
