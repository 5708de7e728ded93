package protocol

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/protocol/compressed"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

// repetitive returns a compressible payload for each letter.
func repetitive(letters string) (payloads []string) {
	for _, letter := range letters {
		payloads = append(payloads, strings.Repeat(string(letter), 1000))
	}
	return payloads
}

func compressedForm(t *testing.T, plain wire.Batch, codec compressed.Codec) wire.Batch {
	b, ok := compressed.Compress(nil, plain, codec)
	if !ok {
		t.Fatal("the batch does not shrink")
	}
	return b
}

// negotiateCompression waits until the node offers compression.
func negotiateCompression(r *fleet.Raw) *fleet.Raw {
	fleet.Eventually(r.T, func() bool { return r.Capabilities(wire.WantCompressed).Flags&wire.CanCompress != 0 })
	return r
}

// sendAs sends a batch to partition 0 under a request number, and repeats that until the outcome is final.
func sendAs(r *fleet.Raw, number uint64, stream, topic wire.Identifier, b wire.Batch) (offset uint64, err error) {
	r.T.Helper()
	var a fleet.Answer
	fleet.Eventually(r.T, func() bool {
		r.Request = number - 1
		a = r.Do(&wire.SendMessages{Stream: stream, Topic: topic, Partitioning: wire.PartitionID(0), Batch: b})
		return a.Code() != wire.ErrTransientNotCommitted && a.Code() != wire.ErrTransientNotAccepted
	})
	var sent wire.SendConfirmations
	payload, err := a.Payload()
	if err != nil || sent.Decode(payload) != nil {
		return 0, err
	}
	return sent.Confirmations[0].BaseOffset, nil
}

// describePolled returns the first letter of each message of a poll reply. A batch is in parentheses if it came compressed.
func describePolled(t *testing.T, a fleet.Answer) (text string) {
	t.Helper()
	payload, err := a.Payload()
	var reply wire.PolledMessages
	if err != nil || reply.DecodeLoose(payload) != nil {
		return ""
	}
	count := uint32(0)
	for rest := reply.Records; len(rest) > 0; {
		var b wire.Batch
		var before, after string
		if b, rest, err = compressed.ParseBatch(rest); compressed.Is(b) {
			before, after = "(", ")"
			b, err = compressed.Decompress(nil, b, 1<<20)
		}
		if err != nil || b.Verify() != nil {
			t.Fatalf("an invalid batch: %v, %v", err, b.Verify())
		}
		text += before
		for m := range b.Messages() {
			text += string(m.Payload[0])
		}
		text, count = text+after, count+b.Count()
	}
	if count != reply.Count {
		t.Errorf("the reply counts %d messages in %s", reply.Count, text)
	}
	return text
}

func TestCompressedBatchesInACluster(t *testing.T) {
	fleet.OnEitherClock(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartNodes(f, func(c *server.Config) {
			c.Crypt.Enabled = true
			c.Crypt.Key, _ = fleet.EncryptionKey(1)
		})
		stream, topic := n.TopicOn(n.Login(0), 1, wire.Option{Key: wire.OptDurability, Value: wire.StringValue("persisted")})
		primary := n.Settled(stream, topic)[0]
		follower := (primary + 1) % 3
		local, forwarded := negotiateCompression(n.Login(primary)), negotiateCompression(n.Login(follower))
		first, second := fleet.Batch(t, repetitive("abc")...), fleet.Batch(t, repetitive("def")...)
		wantOffset := func(r *fleet.Raw, b wire.Batch, want uint64) {
			t.Helper()
			if got, err := sendAs(r, 100, stream, topic, b); err != nil || got != want {
				t.Fatalf("offset %d, %v; want %d", got, err, want)
			}
		}
		wantOffset(local, compressedForm(t, first, compressed.Zstd), 0)
		wantOffset(local, first, 0) // a retry may change its form
		wantOffset(forwarded, compressedForm(t, second, compressed.LZ4), 3)

		n.Crash(primary)
		wantOffset(forwarded, compressedForm(t, second, compressed.Zstd), 3)
		n.Restart(primary)
		for node := range 3 {
			for r, want := range map[*fleet.Raw]string{n.Login(node): "abcdef", negotiateCompression(n.Login(node)): "(abc)(def)"} {
				fleet.Eventually(t, func() bool { return describePolled(t, r.Do(fleet.PollRequest(stream, topic, 0, 0, 10))) == want })
			}
		}
		_, polled := n.Login(follower).Poll(fleet.PollRequest(stream, topic, 0, 3, 10))
		if !bytes.Equal(wire.Batch(polled.Records).Frames(), second.Frames()) {
			t.Error("the messages are not those that were sent")
		}
	})
}

func TestCompressedBatchesWithoutAReplica(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, machines *fleet.Fleet) {
		f := fleet.StartFarTopic(machines, nil)
		negotiateCompression(f.Raw)
		send := func(r *fleet.Raw, number uint64, letters string) {
			t.Helper()
			if _, err := sendAs(r, number, f.Stream, f.Topic, compressedForm(t, fleet.Batch(t, repetitive(letters)...),
				compressed.LZ4)); err != nil {
				t.Fatal(err)
			}
		}
		for i, letters := range []string{"abc", "def", "ghi"} {
			send(f.Raw, uint64(100+i), letters)
		}
		next := fleet.PollRequest(f.Stream, f.Topic, 0, 0, 0)
		next.Strategy.Kind, next.AutoCommit = wire.StrategyNext, true
		get := &wire.GetConsumerOffset{Consumer: next.Consumer, Stream: f.Stream, Topic: f.Topic, Partition: next.Partition}
		for _, step := range []struct {
			count     uint32
			want      string
			committed uint64
		}{{1, "a", 0}, {6, "bc(def)g", 6}, {5, "hi", 8}} {
			next.Count = step.count
			got := describePolled(t, f.Do(next))
			var offset wire.OffsetReply
			if f.Must(get, &offset); got != step.want || offset.StoredOffset != step.committed {
				t.Errorf("polled %q and committed offset %d, want %+v", got, offset.StoredOffset, step)
			}
		}
		if got := describePolled(t, f.Nodes.Login(f.Entry).Do(fleet.PollRequest(f.Stream, f.Topic, 0, 2, 5))); got != "cdefg" {
			t.Errorf("a client without compression polled %q", got)
		}

		// The minimum size of a waiting read applies to the plain length.
		wait := f.AwaitFrom(0, 9)
		wait.Least = 2000
		f.Write(f.Frame(wait))
		send(negotiateCompression(f.Nodes.Login(f.Far[1])), 100, "jk")
		if got := describePolled(t, f.Read()); got != "(jk)" {
			t.Errorf("the waiting read returned %q", got)
		}
		if d := f.Details(); d.MessagesCount != 11 || d.SizeBytes > 3000 {
			t.Errorf("the topic has %d messages in %d bytes", d.MessagesCount, d.SizeBytes)
		}
	})
}

func TestInvalidCompressedSendsAreRefused(t *testing.T) {
	t.Parallel()
	s := fleet.Start(t, func(c *server.Config) { c.Bus.MaxMessage = 64 << 10 })
	fleet.Eventually(t, func() bool { return s.Machine.Catalog().Version() == metadata.Newest })
	r := fleet.Login(t, s)
	stream, topic := r.NewTopic(1, wire.Option{Key: "cleanup.policy", Value: wire.StringValue("compact")})
	keyed := func(size int) wire.Batch {
		plain, err := wire.BuildBatch(nil, []wire.Message{{Payload: make([]byte, size), Headers: wire.KeyHeaders([]byte("k"), false)}})
		if err != nil {
			t.Fatal(err)
		}
		return compressedForm(t, plain, compressed.Zstd)
	}
	valid, number := keyed(1000), uint64(100)
	want := func(name string, b wire.Batch, code wire.ErrorCode) {
		t.Helper()
		number++
		if offset, err := sendAs(r, number, stream, topic, b); wire.StatusOf(err) != code || offset != 0 {
			t.Errorf("%s: offset %d, %v; want status %d", name, offset, err, code)
		}
	}
	changed := func(at int) wire.Batch {
		b := slices.Clone(valid)
		b[at]++
		compressed.Stamp(b, 0, 0, 0)
		return b
	}
	want("before command 9000", valid, wire.ErrInvalidCommand)
	negotiateCompression(r)
	want("above the frame limit", keyed(64<<10), wire.ErrTooBigMessagePayload)
	want("wrong plain length", changed(176), wire.ErrInvalidFormat)
	want("corrupt", changed(len(valid)-1), wire.ErrInvalidBatchChecksum)
	want("producer fields", changed(184), wire.ErrInvalidCommand)
	want("no key", compressedForm(t, fleet.Batch(t, repetitive("a")...), compressed.LZ4), wire.ErrInvalidKeyValueLength)
	want("valid", valid, 0)
}

func TestPrimaryAppliesItsLimitToThePlainLength(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartNodes(f, nil)
		stream, topic := n.TopicOn(n.Login(0), 1)
		n.Halt(2)
		n.Change = func(c *server.Config) { c.Bus.MaxMessage = 64 << 10 }
		n.Restart(2)
		n.Move(stream, topic, 0, 2)
		large := compressedForm(t, fleet.Batch(t, strings.Repeat("x", 100<<10)), compressed.LZ4)
		if _, err := sendAs(negotiateCompression(n.Login(0)), 100, stream, topic, large); wire.StatusOf(err) != wire.ErrTooBigMessagePayload {
			t.Error(err)
		}
	})
}
