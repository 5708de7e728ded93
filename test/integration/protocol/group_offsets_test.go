package protocol

import (
	"encoding/binary"
	"testing"

	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

func offsetTarget(w *partitionWriter, kind wire.ConsumerKind, id wire.Identifier) wire.GetConsumerOffset {
	who := wire.Consumer{Kind: kind, ID: id}
	return wire.GetConsumerOffset{Consumer: who, Stream: w.stream, Topic: w.topic, Partition: wire.SomePartition(0)}
}

func storeRequest(q wire.GetConsumerOffset, offset uint64) wire.Request {
	return &wire.StoreConsumerOffset{Consumer: q.Consumer, Stream: q.Stream, Topic: q.Topic, Partition: q.Partition, Offset: offset}
}

func deleteRequest(q wire.GetConsumerOffset) wire.Request {
	return &wire.DeleteConsumerOffset{Consumer: q.Consumer, Stream: q.Stream, Topic: q.Topic, Partition: q.Partition}
}

// The codes are those of Iggy 0.9 and 0.10, which answer a read with no offset.
func TestOffsetOfMissingGroup(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartNodes(f, nil)
		stream, topic := n.TopicOn(n.Login(0), 1)
		primary := n.Settled(stream, topic)[0]
		for _, node := range []int{primary, (primary + 1) % 3} {
			old, current := n.Login(node), newPartitionWriter(t, n.S[node], stream, topic)
			for id, want := range map[wire.Identifier]wire.ErrorCode{wire.Name("typo"): 5003, wire.ID(9): 5000} {
				target := offsetTarget(current, wire.ConsumerGroup, id)
				old.Want(&wire.GetConsumerOffsetRouting{GetConsumerOffset: target}, want)
				for _, q := range []wire.Request{storeRequest(target, 0), deleteRequest(target)} {
					old.Want(q, want)
					for ownerGeneration := range uint64(2) { // a member of a deleted group names one
						frame := current.frameOf(q)
						binary.LittleEndian.PutUint64(frame[208:], ownerGeneration)
						if got := current.decided(frame).Code(); got != want {
							t.Errorf("%v of group %v in protocol 0.12: code %d, want %d", q.Code(), id, got, want)
						}
					}
				}
				for _, a := range []fleet.Answer{old.Do(&target), current.decided(current.frameOf(&target))} {
					if a.Code() != 0 || len(a.Body) != 0 {
						t.Errorf("read of group %v: code %d, %x", id, a.Code(), a.Body)
					}
				}
			}
		}
	})
}

func TestExternalGroupByNameAndID(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartNodes(f, nil)
		admin := n.Login(0)
		stream, topic := n.TopicOn(admin, 1)
		w := newPartitionWriter(t, n.S[(n.Settled(stream, topic)[0]+1)%3], stream, topic)
		external := func(id wire.Identifier) wire.GetConsumerOffset {
			return offsetTarget(w, wire.ConsumerExternalGroup, id)
		}
		write := func(q wire.Request) {
			t.Helper()
			if code := w.decided(w.frameOf(q)).Code(); code != 0 {
				t.Fatalf("%v: code %d", q.Code(), code)
			}
		}
		const none = 0
		expect := func(want uint64, ids ...wire.Identifier) {
			t.Helper()
			for _, id := range ids {
				var got wire.OffsetReply
				payload, err := w.decided(w.frameOf(new(external(id)))).Payload()
				if err == nil && len(payload) > 0 {
					err = got.Decode(payload)
				}
				if err != nil || got.StoredOffset != want {
					t.Errorf("external group %v: offset %d, %v; want %d", id, got.StoredOffset, err, want)
				}
			}
		}

		// Before the consumer groups exist, nothing links a name to an id.
		groups := []struct {
			name         string
			byName, byID uint64
		}{{"new", none, none}, {"named", 11, none}, {"numbered", none, 22}}
		for i, g := range groups {
			name, id := wire.Name(g.name), wire.ID(uint32(i))
			if g.byName != none {
				write(storeRequest(external(name), g.byName))
			}
			if g.byID != none {
				write(storeRequest(external(id), g.byID))
			}
			admin.Must(&wire.CreateConsumerGroup{Stream: stream, Topic: topic, Name: g.name}, nil)
			expect(max(g.byName, g.byID), name, id)
			write(storeRequest(external(id), 100))
			expect(100, name, id)
			write(storeRequest(external(name), 101))
			expect(101, name, id)
			write(deleteRequest(external(id)))
			expect(none, name, id)
		}

		// Two external groups that have offsets are not merged.
		name, id := wire.Name("both"), wire.ID(3)
		write(storeRequest(external(name), 1))
		write(storeRequest(external(id), 2))
		admin.Must(&wire.CreateConsumerGroup{Stream: stream, Topic: topic, Name: "both"}, nil)
		write(storeRequest(external(id), 3))
		expect(1, name)
		expect(3, id)
	})
}
