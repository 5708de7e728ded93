package partition

import (
	"testing"

	"github.com/whippetmq/whippet/wire"
)

// The writes of a case share one entry, and its result survives a checkpoint.
func TestCopiedOffsetNeverReplacesALocalOne(t *testing.T) {
	copied := func(offset uint64) *OffsetWrite {
		return &OffsetWrite{Op: CopyOffset, Kind: wire.ConsumerSingle, Key: 1, Offset: offset}
	}
	for name, c := range map[string]struct {
		writes      []*OffsetWrite
		want        uint64
		replaceable bool
	}{
		"backwards":        {[]*OffsetWrite{copied(5), copied(3)}, 3, true},
		"before the first": {[]*OffsetWrite{copied(5), copied(wire.OffsetBeforeFirst)}, wire.OffsetBeforeFirst, true},
		"beyond the end":   {[]*OffsetWrite{copied(5), copied(10)}, 5, true},
		"after a commit":   {[]*OffsetWrite{store(1, 2), copied(5)}, 2, false},
		"equal commit":     {[]*OffsetWrite{copied(2), store(1, 2), copied(5)}, 2, false},
		"auto-commit":      {[]*OffsetWrite{copied(2), raise(1, 3), copied(5)}, 3, false},
		"after a rewind":   {[]*OffsetWrite{copied(2), rewind(1), copied(5)}, wire.OffsetBeforeFirst, false},
		"after a deletion": {[]*OffsetWrite{store(1, 2), remove(1), copied(5)}, 5, true},
	} {
		r := newRig(t, Config{})
		r.send(client(1), 1, 10)
		r.write(c.writes...)
		p := New(r.p.cfg)
		if err := p.Restore(nil, r.p.Checkpoint(nil), r.index); err != nil {
			t.Fatal(err)
		}
		got, _ := p.StoredOffset(wire.ConsumerSingle, 1)
		if replaceable := p.CopyChanges(wire.ConsumerSingle, 1, 9); got != c.want || replaceable != c.replaceable {
			t.Errorf("%s: offset %d, replaceable %v; want %d, %v", name, got, replaceable, c.want, c.replaceable)
		}
	}
}
