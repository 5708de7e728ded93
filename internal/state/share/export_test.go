package share

import "testing"

func progressWith(start uint64, outcomes ...Outcome) Progress {
	p := StartAt(start)
	for _, o := range outcomes {
		p.Apply(o)
	}
	return p
}

func finishedSpan(from, to uint64) Outcome { return Outcome{Span: Span{from, to}, Finished: true} }

func TestPortableProgress(t *testing.T) {
	at := func(offset uint64, s State) Outcome { return Outcome{Span: Span{offset, offset + 1}, State: s} }
	delayed := at(2, State{Due: 9, DelayMillis: 1, Deliveries: 1})
	p := progressWith(2, delayed, at(3, State{Due: 9, Token: 1, Deliveries: 2}), at(4, State{Dead: true, Deliveries: 5}), finishedSpan(5, 9))
	for log, want := range map[Span]Progress{
		{0, 20}:  progressWith(2, delayed, at(3, State{Deliveries: 1}), at(4, State{Deliveries: 4}), finishedSpan(5, 9)),
		{4, 7}:   progressWith(4, at(4, State{Deliveries: 4}), finishedSpan(5, 7)),
		{0, 1}:   StartAt(1),
		{12, 12}: StartAt(12),
	} {
		portable := p.Portable(log)
		if got, err := ParseProgress(portable.Append(nil)); err != nil || !got.Equal(want) {
			t.Errorf("in %v: got %v, %v; want %v", log, got, err, want)
		}
	}
}

func TestMergeFinishesWhatEitherHasFinished(t *testing.T) {
	p := progressWith(1, finishedSpan(6, 8))
	p.Merge(progressWith(5, finishedSpan(7, 9)), 3)
	if want := progressWith(1, finishedSpan(3, 5), finishedSpan(6, 9)); !p.Equal(want) {
		t.Errorf("got %v, want %v", p, want)
	}
}

func TestForeignProgressIsCheckedAndBounded(t *testing.T) {
	p := StartAt(0)
	for i := range uint64(maxImportedRanges + 5) {
		p.Apply(finishedSpan(2*i+1, 2*i+2))
	}
	data := p.Append(nil)
	if got, err := ParseProgress(data); err != nil || len(got.ranges) != maxImportedRanges || got.Frontier() != 2*(maxImportedRanges-1) {
		t.Errorf("%d ranges, %v", len(got.ranges), err)
	}
	for _, invalid := range [][]byte{nil, data[:50], append(data, 0)} {
		if _, err := ParseProgress(invalid); err == nil {
			t.Errorf("%d bytes were accepted", len(invalid))
		}
	}
}

// scheduledProgress has finished all offsets below end, apart from the scheduled ones.
func scheduledProgress(end uint64, scheduled ...uint64) Progress {
	p := StartAt(0)
	for _, offset := range scheduled {
		p.Apply(Outcome{Span: Span{offset, offset + 1}, Timetable: AddMembers, Bounds: Bounds{7, 9}})
	}
	p.Apply(finishedSpan(0, end))
	return p
}

func TestTimetableIsEncodedAsListsAndBitmaps(t *testing.T) {
	for _, members := range []int{1, denseBlock - 1, denseBlock, blockSize / 2} {
		scheduled := []uint64{5 * blockSize}
		for i := range uint64(members) {
			scheduled = append(scheduled, blockSize-1-2*i)
		}
		p := scheduledProgress(6*blockSize, scheduled...)
		data := p.Append(nil)
		got, err := ParseProgress(data)
		if err != nil || !got.Equal(p) || len(data) > 70+blockSize/8 {
			t.Errorf("%d members in %d bytes: %v", members, len(data), err)
		}
		for n := range data {
			_, err = ParseProgress(data[:n])
			if err == nil {
				t.Fatalf("%d of %d bytes were accepted", n, len(data))
			}
		}
	}
}

func TestMergeKeepsWhatBothHaveScheduled(t *testing.T) {
	p := scheduledProgress(10, 1, 4, 5)
	p.Merge(scheduledProgress(20, 5, 6, 12), 3)
	for offset := range uint64(22) {
		one := Span{offset, offset + 1}
		unfinished := p.timetable.has(offset) || p.ranges.count(one) > 0
		if unfinished != (offset == 1 || offset == 5 || offset == 12 || offset >= 20) {
			t.Errorf("offset %d is unfinished: %v", offset, unfinished)
		}
	}
}
