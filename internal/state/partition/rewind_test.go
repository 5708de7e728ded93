package partition

import (
	"testing"
	"time"

	"github.com/whippetmq/whippet/wire"
)

func rewind(key uint32) *OffsetWrite {
	return &OffsetWrite{Op: RewindOffset, Kind: wire.ConsumerSingle, Key: key}
}

// Each case runs as one entry per write and as one folded entry, and its result survives a checkpoint.
func TestRewindOffset(t *testing.T) {
	for _, c := range []struct {
		name   string
		writes func() []*OffsetWrite
		want   uint64
	}{
		{"new consumer", func() []*OffsetWrite { return []*OffsetWrite{rewind(1)} }, wire.OffsetBeforeFirst},
		{"after a store", func() []*OffsetWrite { return []*OffsetWrite{store(1, 5), rewind(1)} }, wire.OffsetBeforeFirst},
		{"then a raise to 0", func() []*OffsetWrite { return []*OffsetWrite{store(1, 5), rewind(1), raise(1, 0)} }, 0},
		{"then a store", func() []*OffsetWrite { return []*OffsetWrite{rewind(1), store(1, 3)} }, 3},
	} {
		t.Run(c.name, func(t *testing.T) {
			single, folded := newRig(t, Config{}), newRig(t, Config{})
			single.send(client(1), 1, 10)
			folded.send(client(1), 1, 10)
			for _, w := range c.writes() {
				single.write(w)
			}
			folded.write(c.writes()...)
			restarted := New(folded.p.cfg)
			if err := restarted.Restore(nil, folded.p.Checkpoint(nil), folded.index); err != nil {
				t.Fatal(err)
			}
			for name, p := range map[string]*Replica{"single": single.p, "folded": folded.p, "restarted": restarted} {
				if got, ok := p.StoredOffset(wire.ConsumerSingle, 1); !ok || got != c.want {
					t.Errorf("%s: stored offset %d, %v; want %d", name, got, ok, c.want)
				}
				if _, processed := p.Offset(wire.ConsumerSingle, 1); processed != (c.want != wire.OffsetBeforeFirst) {
					t.Errorf("%s: has a committed offset: %v", name, processed)
				}
			}
		})
	}
}

func TestRewoundConsumerHoldsRetention(t *testing.T) {
	s := newShelf(t, 5000)
	s.run(rewind(1)) // in an empty partition
	for range 20 {
		s.send(1, 1000)
	}
	s.run(store(2, 0))
	r := keepAll()
	r.Expiry = day
	s.clock.Advance(48 * time.Hour)
	if held := s.p.Holders(r); len(held) != 2 || held[0].Offset != wire.OffsetBeforeFirst {
		t.Errorf("held by %+v, want the rewound consumer first", held)
	}
	s.run(remove(2))
	if s.due(r); s.p.Stats().Messages != 20 {
		t.Errorf("unread messages expired: %+v", s.p.Stats())
	}
	s.clock.Advance(8 * 24 * time.Hour)
	if s.due(r); s.p.Stats().Messages != 0 {
		t.Errorf("an abandoned consumer still holds messages: %+v", s.p.Stats())
	}
}
