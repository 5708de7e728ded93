package record

import (
	"iter"
	"slices"
	"sort"
)

// Layout of an entry in the index of a kept record.
const (
	offMarkOffset = 0  // of the message
	offMarkRun    = 8  // position of its run
	offMarkFrame  = 12 // position among the frames of that run
	markSize      = 16

	// markInterval is the number of messages from one entry to the next.
	markInterval = 32
)

// IndexedRuns is the cached form of a kept record: its runs, a sparse index, and the length of the runs as a u32. The index keeps a
// consumer that polls the record in slices from scanning it from the start each time.
type IndexedRuns []byte

// IndexRuns returns an indexed copy of runs.
func IndexRuns(runs Runs) IndexedRuns {
	var marks []byte
	runAt, messages := 0, 0
	for run := range runs.All() {
		offset, frameAt := run.First(), 0
		for frame := range frames(run.Frames) {
			if messages++; messages%markInterval == 0 {
				marks = le.AppendUint32(le.AppendUint32(le.AppendUint64(marks, offset), uint32(runAt)), uint32(frameAt))
			}
			offset, frameAt = offset+1, frameAt+len(frame)
		}
		runAt += runHeaderSize + len(run.Frames)
	}
	return slices.Concat([]byte(runs), le.AppendUint32(marks, uint32(len(runs))))
}

// Runs returns all runs. They share memory with x.
func (x IndexedRuns) Runs() Runs {
	runs, _ := x.split()
	return runs
}

func (x IndexedRuns) split() (runs Runs, marks []byte) {
	if len(x) == 0 {
		return nil, nil
	}
	end := len(x) - 4
	n := le.Uint32(x[end:])
	return Runs(x[:n]), x[n:end]
}

// From yields the runs from the last index entry at or before an offset. The first one begins with the message of that entry.
func (x IndexedRuns) From(offset uint64) iter.Seq[Run] {
	return func(yield func(Run) bool) {
		runs, marks := x.split()
		var mark []byte
		if i := sort.Search(len(marks)/markSize, func(i int) bool { return le.Uint64(marks[i*markSize+offMarkOffset:]) > offset }); i > 0 {
			mark = marks[(i-1)*markSize:]
			runs = runs[le.Uint32(mark[offMarkRun:]):]
		}
		for run := range runs.All() {
			if mark != nil {
				run.Count = uint32(run.Next() - le.Uint64(mark[offMarkOffset:]))
				run.Frames, mark = run.Frames[le.Uint32(mark[offMarkFrame:]):], nil
			}
			if !yield(run) {
				return
			}
		}
	}
}
