package share

import (
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/whippetmq/whippet/wire"
)

func orderedModel(window uint64) *model {
	cfg := defaults
	cfg.Ordered, cfg.Window = true, window
	m := newModel(cfg)
	m.scanLength = 512
	return m
}

func TestHotKeysTakeLittleMemoryAndBlockNoOthers(t *testing.T) {
	m := orderedModel(MaxWindow)
	m.append(append(slices.Repeat([]message{{key: 1}, {key: 2}}, MaxWindow), message{key: 3})...)
	if got := fmt.Sprint(m.deliver(10, false).Ranges); got != "[{0 2 1} {65536 1 1}]" || m.d.Bytes() > 32<<10 {
		t.Fatalf("%v, %+v in %d bytes", got, m.d.Status(), m.d.Bytes())
	}
}

func TestWindowBoundsManyWaitingKeys(t *testing.T) {
	const keys = 1024
	m := orderedModel(MaxWindow)
	for i := range uint64(MaxWindow) {
		m.append(message{key: 1 + i%keys})
	}
	m.append(message{key: keys + 1})
	if v := m.deliver(2*keys, false); v.Count != keys || !m.d.Status().WindowFull || m.d.Bytes() > 5<<20 {
		t.Fatalf("%v, %+v in %d bytes", v.Ranges, m.d.Status(), m.d.Bytes())
	}
	m.d.Acknowledge(Ack{Span: Span{0, 1}, Token: m.token, Kind: wire.AckAccept})
	if got := fmt.Sprint(m.deliver(10, false).Ranges); got != "[{1024 1 1} {32768 1 1}]" {
		t.Fatal(got)
	}
	if m.d.Advance(m.now, Span{MaxWindow + 1, MaxWindow + 1}); m.d.Bytes() > 32<<10 {
		t.Fatalf("an empty queue keeps %d bytes", m.d.Bytes())
	}
}

// Each key's first unfinished message, and no other, is locked. A full window may hold it back, unless it is the lowest of all.
func checkHeadsAreLocked(t *rapid.T, m *model) {
	for v := m.deliver(9, false); v.Count > 0; v = m.deliver(9, false) {
		for _, r := range v.Ranges {
			for i := range uint64(r.Count) {
				m.messages[r.Offset+i].State = State{Token: v.Token}
			}
		}
	}
	var seen [6]bool
	lowest := true
	for i, x := range m.messages {
		if x.finished || x.hidden {
			continue
		}
		if locked := x.Token != 0; locked && seen[x.key] || !locked && !seen[x.key] && (lowest || !m.d.Status().WindowFull) {
			t.Fatalf("offset %d is %+v, and the window %+v", i, x, m.d.window)
		}
		seen[x.key], lowest = true, false
	}
	if m.d.Available() || m.d.tracked != uint64(len(m.d.keys.links)) || uint64(len(m.d.ranges)) > m.cfg.Window+20 {
		t.Fatalf("a waiter would spin, or the window is inconsistent: %+v", m.d.window)
	}
}

func TestHotKeysDrainInOrder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := orderedModel(rapid.SampledFrom([]uint64{keyDepth + 9, 3 * keyDepth, MaxWindow}).Draw(t, "window"))
		m.scanLength = rapid.SampledFrom([]uint64{1, 7, 512}).Draw(t, "scan")
		// accept reports false if no message of another key is locked.
		accept := func(stuck uint64) bool {
			checkHeadsAreLocked(t, m)
			i := slices.IndexFunc(m.messages, func(x message) bool { return !x.finished && x.Token != 0 && x.key != stuck })
			if i >= 0 {
				m.messages[i].finished = m.d.Acknowledge(Ack{Span: Span{uint64(i), uint64(i + 1)}, Token: m.messages[i].Token, Kind: wire.AckAccept})
			}
			return i >= 0
		}
		for range 4 {
			for _, key := range slices.Repeat(rapid.SliceOfN(rapid.Uint64Range(1, 5), 1, 4).Draw(t, "keys"), 90) {
				m.append(message{key: key, hidden: key == 5})
			}
			for n, stuck := 40*rapid.IntRange(0, 7).Draw(t, "accepts"), rapid.Uint64Range(1, 4).Draw(t, "stuck"); n > 0 && accept(stuck); {
				n--
			}
			switch at := rapid.IntRange(0, len(m.messages)-1).Draw(t, "offset"); rapid.IntRange(0, 3).Draw(t, "event") {
			case 1:
				m.Transfer(t)
			case 2:
				m.start = max(m.start, uint64(at))
				m.advance(0)
			case 3: // compaction
				m.messages[at].hidden = m.messages[at].Token == 0
			}
		}
		for m.d.Status().Backlog > 0 {
			if !accept(0) && m.d.Status().Backlog > 0 {
				t.Fatalf("the queue is stuck: %+v", m.d.window)
			}
		}
	})
}
