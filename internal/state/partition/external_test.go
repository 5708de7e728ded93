package partition

import (
	"errors"
	"math"
	"testing"

	"github.com/whippetmq/whippet/wire"
)

func TestExternalGroupOffsets(t *testing.T) {
	r := newRig(t, Config{OffsetKeys: 1})
	r.send(client(1), 1, 1)
	r.write(store(9, 0))
	for _, offset := range []uint64{0, 1000, math.MaxUint64} {
		w := &OffsetWrite{Kind: external, Key: 9, Offset: offset, Name: "billing"}
		r.write(w)
		r.failOver()
		if got, ok := r.p.Offset(external, 9); w.Err != nil || !ok || got != offset || r.p.ConsumerName(external, 9) != "billing" {
			t.Errorf("offset %d: %v, read back %d, %v", offset, w.Err, got, ok)
		}
	}
	second, removal := &OffsetWrite{Kind: external, Key: 10}, &OffsetWrite{Op: DeleteOffset, Kind: external, Key: 9}
	if r.write(second, removal); StatusOf(second.Err) != wire.ErrTooManyConsumerOffsets || removal.Err != nil {
		t.Errorf("a second key: %v; deletion: %v", second.Err, removal.Err)
	}
	if got, ok := r.p.Offset(wire.ConsumerSingle, 9); !ok || got != 0 {
		t.Errorf("the consumer with the same key: %d, %v", got, ok)
	}
	if format := r.p.Checkpoint(nil)[0]; format != 3 {
		t.Errorf("checkpoint format %d without external groups", format)
	}
}

func TestExternalGroupDoesNotHoldRetention(t *testing.T) {
	s := newShelf(t, 2000)
	for range 10 {
		s.send(1, 1000)
	}
	s.run(&OffsetWrite{Kind: external, Key: 9, Offset: 0})
	r := keepAll()
	r.Below = 8
	if _, stored := s.p.Offset(external, 9); !stored || len(s.p.Holders(r)) > 0 {
		t.Errorf("stored %v, holders %v", stored, s.p.Holders(r))
	}
	if s.due(r); s.p.Stats().FirstOffset != 8 {
		t.Errorf("messages are kept from offset %d", s.p.Stats().FirstOffset)
	}
}

// A client in doubt accepts only a result with a receipt, so every final result has one.
func TestReceipts(t *testing.T) {
	r := newRig(t, Config{window: 2})
	first := r.send(client(1), 1, 1)
	r.failOver()
	if repeat := r.send(client(1), 1, 1); first.Receipt != first.Index || !repeat.Duplicate || repeat.Receipt < first.Index {
		t.Errorf("receipts %d and %d of entry %d", first.Receipt, repeat.Receipt, first.Index)
	}
	for name, w := range map[string]OffsetWrite{"stored": *store(1, 0), "beyond the end": *store(1, 5), "not found": *remove(2)} {
		w.Client, w.Request = client(2).client, 1
		repeat := w
		r.write(&w)
		if r.write(&repeat); w.Receipt == 0 || repeat.Receipt == 0 || StatusOf(w.Err) != StatusOf(repeat.Err) {
			t.Errorf("%s: %v with receipt %d, then %v with %d", name, w.Err, w.Receipt, repeat.Err, repeat.Receipt)
		}
	}
	r.send(client(1), 2, 1)
	r.send(client(1), 3, 1)
	if s := r.send(client(1), 1, 1); !errors.Is(s.Err, ErrTooOld) || StatusOf(s.Err) != wire.ErrTransientNotCommitted || s.Receipt != 0 {
		t.Errorf("a request below the window: %v, receipt %d", s.Err, s.Receipt)
	}
}
