package partition

import (
	"testing"

	"github.com/whippetmq/whippet/wire"
)

var (
	yes = func() bool { return true }
	no  = func() bool { return false }
)

// TestTurns: nobody begins while another member's operation is under way, and whether it may is asked after that.
func TestTurns(t *testing.T) {
	r := newRig(t, Config{})
	a, b := wire.U128{Lo: 1}, wire.U128{Lo: 2}
	if r.p.Begin(7, a, no) != nil {
		t.Fatal("begun without being allowed")
	}
	first, second := r.p.Begin(7, a, yes), r.p.Begin(7, a, yes)
	if first == nil || second == nil {
		t.Fatal("a member cannot do two things at a time")
	}
	first.End(0)
	if r.p.Begin(7, b, yes) != nil {
		t.Error("begun while the member before is busy")
	}
	if r.p.Begin(8, b, yes) == nil {
		t.Error("another group has to wait")
	}
	// A node that leads anew knows nothing of it, and what ends late must not count against whom it lets in.
	if err := r.p.Lead(2, true); err != nil {
		t.Fatal(err)
	}
	third := r.p.Begin(7, b, yes)
	second.End(0)
	if third == nil || r.p.Begin(7, a, yes) != nil {
		t.Error("the turns of another term are mixed up")
	}
}

// TestDrained: a partition is free when nothing is under way and what was served is committed; after a change of primaries everything
// counts as served until the member commits.
func TestDrained(t *testing.T) {
	position := uint64(50)
	r := newRig(t, Config{Position: func() uint64 { return position }})
	r.send(identity{}, 0, 10)
	a, b := wire.U128{Lo: 1}, wire.U128{Lo: 2}
	want := func(what string, member wire.U128, joined uint64, free bool) {
		t.Helper()
		if got := r.p.Drained(7, member, joined); got != free {
			t.Errorf("%s: %v", what, got)
		}
	}
	commit := func(offset uint64) {
		r.write(&OffsetWrite{Op: StoreOffset, Kind: wire.ConsumerGroup, Key: 7, Offset: offset})
	}
	want("never polled", a, 60, true)
	want("joined before the partition was made", a, 40, true)
	turn := r.p.Begin(7, a, yes)
	want("polling", a, 60, false)
	turn.End(5)
	want("polled", a, 60, false)
	commit(3)
	want("one message left", a, 60, false)
	commit(4)
	want("committed", a, 60, true)

	want("not polled since it went over from another", b, 40, true)
	position = 70
	if err := r.p.Lead(2, true); err != nil {
		t.Fatal(err)
	}
	r.send(identity{}, 0, 10)
	want("led anew", a, 60, false)
	want("joined since", a, 71, true)
	position = 75
	r.p.CaughtUp()
	want("joined before, and this node had not heard of it", a, 71, false)
	r.p.Begin(7, a, yes).End(0)
	want("heard of here, but served by the primary before", a, 60, false)
	r.p.Begin(7, a, yes).End(5)
	want("served here what is committed", a, 60, true)
	r.p.Lead(3, true)
	commit(19)
	want("committed to the end", a, 60, true)

	r.send(identity{}, 0, 10)
	r.p.Begin(7, a, yes).End(24)
	turn = r.p.Begin(7, a, yes)
	if r.p.Begin(7, a, yes).Leave() {
		t.Error("left while a poll is under way")
	}
	turn.End(26)
	want("left too early", a, 60, false)
	if !r.p.Begin(7, a, yes).Leave() {
		t.Error("not left")
	}
	want("left without committing", a, 60, true)
	r.p.Begin(7, a, yes).End(30)
	want("polled again", a, 60, false)
}
