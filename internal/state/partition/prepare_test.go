package partition

import (
	"strings"
	"testing"

	cmd "github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/wire"
)

func prepareUnder(g txn.Grant, key uint32, expected, offset uint64) *Prepare {
	o := PreparedOffset{Kind: wire.ConsumerSingle, Key: key, Expected: expected, Offset: offset}
	return &Prepare{Grant: g, Offset: o, Done: func(*Prepare) {}}
}

func (r *rig) expectOffset(key uint32, want uint64) {
	r.t.Helper()
	got, ok := r.p.Offset(wire.ConsumerSingle, key)
	if !ok {
		got = NoOffset
	}
	if got != want {
		r.t.Fatalf("consumer %d has offset %d, want %d", key, got, want)
	}
}

func TestPreparedOffsetIsACompareAndSet(t *testing.T) {
	r := newRig(t, Config{})
	r.send(client(1), 0, 10)
	owner, zombie := grantTo(r.p, 1, 0, 16), grantTo(r.p, 2, 0, 32)
	named := prepareUnder(owner, 1, NoOffset, 4)
	named.Offset.Name = "billing"
	r.expect(prepareUnder(owner, 1, 0, 4), cmd.ErrOffsetConflict)
	r.expect(prepareUnder(owner, 1, NoOffset, 10), wire.ErrInvalidOffset)
	r.expect(named, 0)
	r.expect(named, 0)
	r.expect(prepareUnder(owner, 2, NoOffset, 9), 0)
	r.failOver()
	r.expect(prepareUnder(zombie, 1, NoOffset, 6), cmd.ErrOffsetConflict)
	r.expectOffset(1, NoOffset)
	if expectEnds(t, r.p, Ends{10, 10, 10}); len(r.p.OpenTransactions()) != 2 {
		t.Errorf("open: %+v", r.p.OpenTransactions())
	}

	r.expect(markerFor(owner, true), 0)
	r.expectOffset(1, 4)
	r.expectOffset(2, 9)
	if expectEnds(t, r.p, Ends{10, 10, 10}); r.p.ConsumerName(wire.ConsumerSingle, 1) != "billing" {
		t.Error("the name is not stored")
	}
	r.expect(prepareUnder(owner, 1, 4, 5), cmd.ErrNotInTransaction)
	r.expect(prepareUnder(zombie, 1, NoOffset, 6), cmd.ErrOffsetConflict)

	r.expect(prepareUnder(zombie, 1, 4, 6), 0)
	r.expect(markerFor(zombie, false), 0)
	r.expectOffset(1, 4)

	both := grantTo(r.p, 1, 0, 48)
	r.expect(prepareUnder(both, 1, 4, 7), 0)
	r.expect(sendUnder(both, 0, 1), 0)
	r.expect(markerFor(both, true), 0)
	r.expectOffset(1, 7)
	expectEnds(t, r.p, Ends{12, 12, 11})
}

func TestLaterWriteWinsOverAPreparedOffset(t *testing.T) {
	r := newRig(t, Config{})
	r.send(client(1), 0, 10)
	r.write(store(1, 3), store(2, 3), store(3, 3), &OffsetWrite{Op: RewindOffset, Kind: wire.ConsumerSingle, Key: 4})
	g := grantTo(r.p, 1, 0, 16)
	for key, expected := range map[uint32]uint64{1: 3, 2: 3, 3: 3, 4: NoOffset} {
		r.expect(prepareUnder(g, key, expected, 8), 0)
	}
	r.write(store(1, 0), &OffsetWrite{Op: DeleteOffset, Kind: wire.ConsumerSingle, Key: 2}, store(3, 3))
	r.expect(markerFor(g, true), 0)
	for key, want := range map[uint32]uint64{1: 0, 2: NoOffset, 3: 8, 4: 8} {
		r.expectOffset(key, want)
	}
}

func TestPreparedOffsetsAreBounded(t *testing.T) {
	r := newRig(t, Config{OffsetKeys: 2})
	r.send(client(1), 0, 10)
	r.write(store(1, 3))
	g := grantTo(r.p, 1, 0, 16)
	r.expect(prepareUnder(g, 1, 3, 4), 0)
	r.expect(prepareUnder(g, 2, NoOffset, 4), 0)
	r.expect(prepareUnder(g, 2, NoOffset, 5), 0)
	r.expect(prepareUnder(g, 3, NoOffset, 4), wire.ErrTooManyConsumerOffsets)
	for _, o := range []PreparedOffset{{Kind: 9}, {Kind: wire.ConsumerSingle, Name: strings.Repeat("n", 256)}} {
		r.expect(&Prepare{Grant: g, Offset: o, Done: func(*Prepare) {}}, wire.ErrInvalidCommand)
	}
	r.expect(&Prepare{Offset: PreparedOffset{Kind: wire.ConsumerSingle}, Done: func(*Prepare) {}}, cmd.ErrNotInTransaction)
	r.expect(markerFor(g, true), 0)
	r.expectOffset(2, 5)
}
