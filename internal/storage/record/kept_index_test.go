package record

import (
	"slices"
	"testing"
)

func TestIndexedRunsBeginNearAnyOffset(t *testing.T) {
	t.Parallel()
	var builder KeptBuilder
	var offsets []uint64
	for delta := range uint32(600) {
		if delta > 200 && delta%3 == 0 { // one long run, then many short ones
			continue
		}
		frame := make([]byte, frameHeaderSize+delta%7)
		le.PutUint32(frame[offFrameDelta:], delta)
		le.PutUint32(frame[offFramePayload:], delta%7)
		builder.Add(&Run{Base: 10}, frame)
		offsets = append(offsets, 10+uint64(delta))
	}
	indexed := IndexRuns(builder.runs)
	for from := range uint64(620) {
		var got []uint64
		for run := range indexed.From(from) {
			for m := range run.Messages() {
				got = append(got, m.Offset)
			}
			if last := got[len(got)-1]; run.Next() != last+1 {
				t.Fatalf("from %d: a run with the last offset %d reports the next offset %d", from, last, run.Next())
			}
		}
		at, _ := slices.BinarySearch(offsets, from)
		if skipped := len(got) - len(offsets[at:]); skipped < 0 || skipped > markInterval || !slices.Equal(got, offsets[at-skipped:]) {
			t.Fatalf("from %d: %d messages precede it in %v", from, skipped, got)
		}
	}
	for range IndexedRuns(nil).From(0) {
		t.Error("a lost record has a run")
	}
}
