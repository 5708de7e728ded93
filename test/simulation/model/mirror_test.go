package model

import (
	"cmp"
	"testing"
)

func TestVerdictsOnMirrors(t *testing.T) {
	a, b, deleted, other := Content{"a", "1"}, Content{"b", "2"}, Content{Key: "a"}, Content{"c", "3"}
	forwarded, local := Content{"d", "4"}, Content{"e", "5"}
	type mirror = MirrorPartition
	diverge := func(m *mirror) { m.Source, m.Abandoned = Log{0: a, 1: other}, []Log{m.Source} }
	for name, test := range map[string]struct {
		change func(m *mirror, read Log)
		want   Invariant
	}{
		"equal":                  {func(*mirror, Log) {}, ""},
		"compacted":              {func(_ *mirror, read Log) { delete(read, 0); delete(read, 2) }, ""},
		"trimmed":                {func(m *mirror, read Log) { m.Trimmed = 2; delete(read, 1) }, ""},
		"stopped at truncation":  {func(m *mirror, _ Log) { diverge(m) }, ""},
		"accepted gap":           {func(m *mirror, read Log) { m.GapsAccepted = true; delete(read, 2) }, ""},
		"aborted record":         {func(_ *mirror, read Log) { read[3] = other }, EqualOffsets},
		"unnoticed truncation":   {func(m *mirror, _ Log) { diverge(m); m.Followed = true }, EqualOffsets},
		"two histories":          {func(m *mirror, read Log) { diverge(m); read[1] = other }, EqualOffsets},
		"copied after the end":   {func(m *mirror, read Log) { m.Source[6], read[6] = other, other }, EqualOffsets},
		"skipped record":         {func(_ *mirror, read Log) { delete(read, 1) }, NoLoss},
		"lost local write":       {func(_ *mirror, read Log) { delete(read, 5) }, NoLoss},
		"missed tombstone":       {func(_ *mirror, read Log) { delete(read, 2) }, Compaction},
		"lost forwarded write":   {func(m *mirror, read Log) { m.End, read[4] = 4, local }, MirrorWrites},
		"early promotion":        {func(m *mirror, _ Log) { m.Promised = 6 }, MirrorWrites},
		"repeated after the end": {func(_ *mirror, read Log) { read[6] = forwarded }, OneHistory},
		"overtaken":              {func(m *mirror, _ Log) { m.Writes[0], m.Writes[1] = m.Writes[1], m.Writes[0] }, OneHistory},
	} {
		t.Run(name, func(t *testing.T) {
			h, read := New(func() Time { return 9 }), Log{0: a, 1: b, 2: deleted, 4: forwarded, 5: local}
			h.AddTopic("m", Compacted)
			m := &mirror{
				Source: Log{0: a, 1: b, 2: deleted, 4: forwarded}, End: 5, Writes: []*MirrorWrite{{forwarded, "p", 1, 4}, {local, "p", 2, 5}},
				Scans: []MirrorScan{{"reader", Span{3, 4}, read, NoLoss}},
			}
			test.change(m, read)
			if got := cmp.Or(h.CheckMirror(Partition{Topic: "m"}, m), new(Violation)); got.Invariant != test.want {
				t.Errorf("got %v, want %q", got, test.want)
			}
		})
	}
}

func TestDamagedMirrorKeepsWhatIsLeft(t *testing.T) {
	first := Content{"a", "1"}
	second := Content{"b", "2"}
	for name, test := range map[string]struct {
		left   []uint64
		stable uint64
		want   Invariant
	}{
		"destroyed":        {[]uint64{0}, 2, ""},
		"marker destroyed": {[]uint64{0, 1}, 1, ""},
		"left":             {[]uint64{0, 1}, 2, NoLoss},
	} {
		s := newScript(KeepAll)
		m := &MirrorPartition{Source: Log{0: first, 1: second}, End: 2}
		m.Scans = append(m.Scans, MirrorScan{"before", Span{s.now(), s.now()}, m.Source, NoLoss})
		s.destroyMarkers(Lost, test.stable, test.left...)
		m.Scans = append(m.Scans, MirrorScan{"after", Span{s.now(), s.now()}, Log{0: first}, NoLoss})
		got := cmp.Or(s.CheckMirror(only, m), new(Violation))
		if got.Invariant != test.want {
			t.Errorf("%s: got %v, want %q", name, got, test.want)
		}
	}
}
