package server

import (
	"encoding/binary"
	"slices"
	"testing"

	"github.com/zeebo/xxh3"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// partitionWriter writes to partition 0 of a topic with frames of protocol 0.12.
type partitionWriter struct {
	*raw

	stream, topic wire.Identifier
	incarnation   uint64
}

func newPartitionWriter(t *testing.T, s *fleetNode, stream, topic wire.Identifier) *partitionWriter {
	eventually(t, func() bool { return s.Machine.Catalog().Version() == metadata.Newest })
	_, known := s.Machine.Catalog().Topic(stream, topic)
	w := &partitionWriter{dial(t, s), stream, topic, known.Partitions[0].Created}
	login := loginBody("iggy", "iggy")
	login.Version.Protocol = 12290
	frame := w.frame(login)
	secretAt := wire.HeaderSize + 4 + 1 + len(login.Version.SDKName) + 1 + len(login.Version.SDKVersion)
	frame = slices.Insert(frame, secretAt, make([]byte, 32)...)
	binary.LittleEndian.PutUint32(frame[48:], uint32(len(frame)))
	var reply wire.LoginReply
	if payload, err := w.decided(frame).payload(); err != nil || reply.Decode(payload) != nil {
		t.Fatalf("login: %v", err)
	}
	w.session = reply.Session
	return w
}

// decided repeats a frame until its outcome is final.
func (w *partitionWriter) decided(frame []byte) (a answer) {
	eventually(w.t, func() bool {
		w.write(frame)
		a = w.read()
		return a.code() != wire.ErrTransientNotCommitted && a.code() != wire.ErrTransientNotAccepted
	})
	return a
}

func (w *partitionWriter) frameOf(q wire.Request) []byte {
	frame := w.frame(q)
	binary.LittleEndian.PutUint64(frame[200:], w.incarnation)
	return frame
}

// produce sends a batch of producer 77 under a new request number.
func (w *partitionWriter) produce(to wire.Partitioning, epoch uint16, sequence uint32, payloads ...string) answer {
	return w.decided(w.producerFrame(to, epoch, sequence, payloads...))
}

func (w *partitionWriter) producerFrame(to wire.Partitioning, epoch uint16, sequence uint32, payloads ...string) []byte {
	le, b := binary.LittleEndian, batch(w.t, payloads...)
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
	w.t.Helper()
	a := w.produce(wire.PartitionID(0), epoch, sequence, payloads...)
	var sent wire.SendConfirmations
	if payload, err := a.payload(); err != nil || sent.Decode(payload) != nil || sent.Confirmations[0].BaseOffset != offset || !hasReceipt(a) {
		w.t.Fatalf("epoch %d, sequence %d: %+v, %v, receipt %v; want offset %d", epoch, sequence, sent, err, hasReceipt(a), offset)
	}
}

func (w *partitionWriter) wantRefusal(code wire.ErrorCode, epoch uint16, sequence uint32) {
	w.t.Helper()
	if got := w.produce(wire.PartitionID(0), epoch, sequence, "refused").code(); got != code {
		w.t.Errorf("epoch %d, sequence %d: code %d, want %d", epoch, sequence, got, code)
	}
}

func hasReceipt(a answer) bool { return a.head[220] == 1 && a.h.Op != 0 && a.h.Op == a.h.Commit }

func TestIdempotentProducerAcrossFailover(t *testing.T) {
	onEitherClock(t, func(t *testing.T, f *fleet) {
		n := startNodes(f, func(c *Config) {
			c.Crypt.Enabled, c.Crypt.Key = true, "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA="
		})
		stream, topic := n.topicOn(n.login(0), 1)
		primary := n.settled(stream, topic)[0]
		second, third := (primary+1)%3, (primary+2)%3
		local, forwarded := newPartitionWriter(t, n.s[primary], stream, topic), newPartitionWriter(t, n.s[second], stream, topic)

		forwarded.wantRefusal(94, 1, 2)
		local.wantOffset(0, 1, 0, "a", "b")
		forwarded.wantOffset(0, 1, 0, "a", "b")
		forwarded.wantOffset(2, 1, 2, "c")
		local.wantRefusal(92, 1, 4)
		if code := local.produce(wire.Balanced(), 1, 3, "refused").code(); code != 95 {
			t.Errorf("without a partition: code %d", code)
		}

		external := wire.Consumer{Kind: wire.ConsumerExternalGroup, ID: wire.Name("elsewhere")}
		store := &wire.StoreConsumerOffset{Consumer: external, Stream: stream, Topic: topic, Partition: wire.SomePartition(0), Offset: 1000}
		missing := &wire.DeleteConsumerOffset{Consumer: wire.SingleConsumer(wire.ID(9)), Stream: stream, Topic: topic, Partition: store.Partition}
		for _, w := range []*partitionWriter{local, forwarded} {
			for q, want := range map[wire.Request]wire.ErrorCode{store: 0, missing: wire.ErrConsumerOffsetNotFound} {
				frame := w.frameOf(q)
				for attempt := range 2 {
					if a := w.decided(frame); a.code() != want || !hasReceipt(a) {
						t.Errorf("%v, attempt %d: code %d, receipt %v", q.Code(), attempt, a.code(), hasReceipt(a))
					}
				}
			}
		}
		old := n.login(third)
		old.want(store, wire.ErrInvalidCommand) // protocol 0.11 has no external groups

		n.halt(primary)
		forwarded.wantOffset(2, 1, 2, "c")
		forwarded.wantOffset(3, 1, 3, "d")
		forwarded.wantOffset(4, 2, 0, "e")
		forwarded.wantRefusal(93, 1, 4)
		var offset wire.OffsetReply
		target := store.Target()
		if payload, err := forwarded.decided(forwarded.frameOf(&target)).payload(); offset.Decode(payload) != nil || offset.StoredOffset != 1000 {
			t.Errorf("the external group's offset: %+v, %v", offset, err)
		}

		var payloads []string
		var polled wire.PolledMessages
		eventually(t, func() bool {
			payloads, polled, _ = old.tryPoll(pollRequest(stream, topic, 0, 0, 100))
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
