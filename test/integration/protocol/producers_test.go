package protocol

import (
	"encoding/binary"
	"slices"
	"testing"

	"github.com/zeebo/xxh3"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

// partitionWriter writes to partition 0 of a topic with frames of protocol 0.12.
type partitionWriter struct {
	*fleet.Raw

	stream, topic wire.Identifier
	incarnation   uint64
}

func newPartitionWriter(t *testing.T, s *fleet.Node, stream, topic wire.Identifier) *partitionWriter {
	fleet.Eventually(t, func() bool { return s.Machine.Catalog().Version() == metadata.Newest })
	_, known := s.Machine.Catalog().Topic(stream, topic)
	w := &partitionWriter{fleet.Dial(t, s), stream, topic, known.Partitions[0].Created}
	login := fleet.LoginBody("iggy", "iggy")
	login.Version.Protocol = 12290
	frame := w.Frame(login)
	secretAt := wire.HeaderSize + 4 + 1 + len(login.Version.SDKName) + 1 + len(login.Version.SDKVersion)
	frame = slices.Insert(frame, secretAt, make([]byte, 32)...)
	binary.LittleEndian.PutUint32(frame[48:], uint32(len(frame)))
	var reply wire.LoginReply
	if payload, err := w.decided(frame).Payload(); err != nil || reply.Decode(payload) != nil {
		t.Fatalf("login: %v", err)
	}
	w.Session = reply.Session
	return w
}

// decided repeats a frame until its outcome is final.
func (w *partitionWriter) decided(frame []byte) (a fleet.Answer) {
	fleet.Eventually(w.T, func() bool {
		w.Write(frame)
		a = w.Read()
		return a.Code() != wire.ErrTransientNotCommitted && a.Code() != wire.ErrTransientNotAccepted
	})
	return a
}

func (w *partitionWriter) frameOf(q wire.Request) []byte {
	frame := w.Frame(q)
	binary.LittleEndian.PutUint64(frame[200:], w.incarnation)
	return frame
}

// produce sends a batch of producer 77 under a new request number.
func (w *partitionWriter) produce(to wire.Partitioning, epoch uint16, sequence uint32, payloads ...string) fleet.Answer {
	return w.decided(w.producerFrame(to, epoch, sequence, payloads...))
}

func (w *partitionWriter) producerFrame(to wire.Partitioning, epoch uint16, sequence uint32, payloads ...string) []byte {
	le, b := binary.LittleEndian, fleet.Batch(w.T, payloads...)
	b[52] = 1
	le.PutUint64(b[56:], 77)
	le.PutUint16(b[64:], epoch)
	le.PutUint32(b[68:], sequence)
	summed := slices.Concat(b[:40], b[48:53], b[56:66], b[68:72])
	for f := b.Frames(); len(f) > 0; f = f[48+le.Uint32(f[32:])+le.Uint32(f[36:]):] {
		summed = append(summed, f[:8]...)
	}
	le.PutUint64(b[40:], xxh3.Hash(summed))
	return w.frameOf(&wire.SendMessages{Stream: w.stream, Topic: w.topic, Partitioning: to, Batch: b})
}

func (w *partitionWriter) wantOffset(offset uint64, epoch uint16, sequence uint32, payloads ...string) {
	w.T.Helper()
	a := w.produce(wire.PartitionID(0), epoch, sequence, payloads...)
	var sent wire.SendConfirmations
	if payload, err := a.Payload(); err != nil || sent.Decode(payload) != nil || sent.Confirmations[0].BaseOffset != offset || !hasReceipt(a) {
		w.T.Fatalf("epoch %d, sequence %d: %+v, %v, receipt %v; want offset %d", epoch, sequence, sent, err, hasReceipt(a), offset)
	}
}

func (w *partitionWriter) wantRefusal(code wire.ErrorCode, epoch uint16, sequence uint32) {
	w.T.Helper()
	if got := w.produce(wire.PartitionID(0), epoch, sequence, "refused").Code(); got != code {
		w.T.Errorf("epoch %d, sequence %d: code %d, want %d", epoch, sequence, got, code)
	}
}

func hasReceipt(a fleet.Answer) bool {
	return a.Head[220] == 1 && a.Header.Op != 0 && a.Header.Op == a.Header.Commit
}

func TestIdempotentProducerAcrossFailover(t *testing.T) {
	fleet.OnEitherClock(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartNodes(f, func(c *server.Config) {
			c.Crypt.Enabled, c.Crypt.Key = true, "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA="
		})
		stream, topic := n.TopicOn(n.Login(0), 1)
		primary := n.Settled(stream, topic)[0]
		second, third := (primary+1)%3, (primary+2)%3
		local, forwarded := newPartitionWriter(t, n.S[primary], stream, topic), newPartitionWriter(t, n.S[second], stream, topic)

		forwarded.wantRefusal(94, 1, 2)
		local.wantOffset(0, 1, 0, "a", "b")
		forwarded.wantOffset(0, 1, 0, "a", "b")
		forwarded.wantOffset(2, 1, 2, "c")
		local.wantRefusal(92, 1, 4)
		if code := local.produce(wire.Balanced(), 1, 3, "refused").Code(); code != 95 {
			t.Errorf("without a partition: code %d", code)
		}

		external := wire.Consumer{Kind: wire.ConsumerExternalGroup, ID: wire.Name("elsewhere")}
		store := &wire.StoreConsumerOffset{Consumer: external, Stream: stream, Topic: topic, Partition: wire.SomePartition(0), Offset: 1000}
		missing := &wire.DeleteConsumerOffset{Consumer: wire.SingleConsumer(wire.ID(9)), Stream: stream, Topic: topic, Partition: store.Partition}
		for _, w := range []*partitionWriter{local, forwarded} {
			for q, want := range map[wire.Request]wire.ErrorCode{store: 0, missing: wire.ErrConsumerOffsetNotFound} {
				frame := w.frameOf(q)
				for attempt := range 2 {
					if a := w.decided(frame); a.Code() != want || !hasReceipt(a) {
						t.Errorf("%v, attempt %d: code %d, receipt %v", q.Code(), attempt, a.Code(), hasReceipt(a))
					}
				}
			}
		}
		old := n.Login(third)
		old.Want(store, wire.ErrInvalidCommand) // protocol 0.11 has no external groups

		n.Halt(primary)
		forwarded.wantOffset(2, 1, 2, "c")
		forwarded.wantOffset(3, 1, 3, "d")
		forwarded.wantOffset(4, 2, 0, "e")
		forwarded.wantRefusal(93, 1, 4)
		var offset wire.OffsetReply
		target := store.Target()
		if payload, err := forwarded.decided(forwarded.frameOf(&target)).Payload(); offset.Decode(payload) != nil || offset.StoredOffset != 1000 {
			t.Errorf("the external group's offset: %+v, %v", offset, err)
		}

		var payloads []string
		var polled wire.PolledMessages
		fleet.Eventually(t, func() bool {
			payloads, polled, _ = old.TryPoll(fleet.PollRequest(stream, topic, 0, 0, 100))
			return len(payloads) >= 5
		})
		if !slices.Equal(payloads, []string{"a", "b", "c", "d", "e"}) {
			t.Errorf("the partition has %q", payloads)
		}
		for b := range polled.Batches() {
			if err := b.Verify(); err != nil {
				t.Errorf("the batch at offset %d: %v", b.BaseOffset(), err)
			}
		}
	})
}
