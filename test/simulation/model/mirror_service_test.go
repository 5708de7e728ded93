package model

import (
	"cmp"
	"testing"
	"time"
)

func TestVerdictsOnMirrorStallsAndCopies(t *testing.T) {
	const s = time.Second
	for name, test := range map[string]struct {
		wait      MirrorWait
		unread    int // the bytes of a response that nobody reads
		discarded []uint64
		want      Invariant
	}{
		"quick":               {wait: MirrorWait{Span: Span{10 * s, 13 * s}}},
		"stalled":             {wait: MirrorWait{Span: Span{10 * s, 14 * s}}, want: NoStall},
		"slow source":         {wait: MirrorWait{Span: Span{10 * s, 14 * s}, AtSource: s}},
		"before the quorum":   {wait: MirrorWait{Span: Span{9 * s, 19 * s}}},
		"memory for polls":    {wait: MirrorWait{Span: Span{10 * s, 14 * s}, Polled: true}, unread: 999, want: NoStall},
		"no memory for polls": {wait: MirrorWait{Span: Span{10 * s, 14 * s}, Polled: true}, unread: 1000},
		"a write without it":  {wait: MirrorWait{Span: Span{10 * s, 14 * s}}, unread: 1000, want: NoStall},
		"trimmed":             {discarded: []uint64{0}},
		"compacted":           {discarded: []uint64{1}},
		"last copy":           {discarded: []uint64{2}, want: LastCopy},
		"never committed":     {discarded: []uint64{3}},
	} {
		h, p, log := New(func() Time { return 20 * s }), Partition{Topic: "m"}, Log{0: {"a", "1"}, 1: {"b", "2"}, 2: {"b", "3"}}
		h.AddTopic(p.Topic, Compacted)
		h.Healthy(10*s, []Partition{p})
		h.Grow(p.Topic, 1000)
		h.LeftUnread(UnreadPoll{Topic: p.Topic, Span: Span{0, forever}, Limit: test.unread, Budget: 1000})
		h.Discard("n1", Truncated, p, test.discarded)
		m := &MirrorPartition{Source: log, Trimmed: 1, End: 3, Scans: []MirrorScan{{Records: log}}, Waits: []MirrorWait{test.wait}}
		if got := cmp.Or(h.CheckMirror(p, m), new(Violation)); got.Invariant != test.want {
			t.Errorf("%s: got %v, want %q", name, got, test.want)
		}
	}
}
