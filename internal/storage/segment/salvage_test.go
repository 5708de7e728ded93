package segment

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"slices"
	"syscall"
	"testing"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/testkit/recordtest"
	"github.com/whippetmq/whippet/internal/testkit/testrace"
)

const salvageSource, salvageTarget = "/old", "/new"

// salvageRig has five segments with four batches of ten messages each. A control entry precedes each batch.
type salvageRig struct {
	*testing.T

	fs      *vfs.Mem
	entries []record.Entry
}

func (r *salvageRig) must(err error) {
	if r.Helper(); err != nil {
		r.Fatal(err)
	}
}

func newSalvageRig(t *testing.T) *salvageRig {
	r, rng := &salvageRig{T: t, fs: vfs.NewMem(1)}, rand.New(rand.NewPCG(1, 2))
	add := func(data []byte) {
		r.entries = append(r.entries, record.Entry{Index: uint64(len(r.entries) + 1), Term: 1, Data: data})
	}
	for i := range uint64(20) {
		add(record.AppendControl(nil, record.KindTrim, make([]byte, 8)))
		add(recordtest.Batch(10*i, 1000+i, slices.Repeat([][]byte{recordtest.Payload(rng, 100)}, 10)...))
	}
	l, _, err := List(r.fs, salvageSource).Open(Options{Group: 7, SegmentBytes: 4 * int64(len(r.entries[1].Data))}, 0)
	r.must(err)
	putIn(t, l, r.entries...)
	r.must(errors.Join(l.Sync(), l.Close()))
	return r
}

func (r *salvageRig) file(segment uint64) string {
	return salvageSource + "/0/" + segmentName(40*segment, 0, false) + logSuffix
}

// batchAt is the position of a batch in its segment.
func (r *salvageRig) batchAt(n int) int {
	return record.SegmentHeaderSize + 72*(n+1) + n*len(r.entries[1].Data)
}

func (r *salvageRig) erase(segment uint64, from, to int) {
	b, err := vfs.ReadFile(r.fs, r.file(segment), 1<<20)
	r.must(err)
	clear(b[from:min(to, len(b))])
	r.must(vfs.ReplaceFile(r.fs, r.file(segment), b))
}

func (r *salvageRig) salvage(fs vfs.FS, covered record.State) error {
	if committed, err := FinishSalvage(fs, salvageTarget); committed || err != nil {
		return err
	}
	remains, err := List(fs, salvageSource).Survey(r.Context(), 7, covered)
	if err = errors.Join(err, fs.RemoveAll(salvageTarget), fs.MkdirAll(salvageTarget), fs.SyncDir("/")); err != nil {
		return err
	}
	to := Salvage{Dir: salvageTarget, Index: covered.Index, Checkpoint: []byte{1}, Term: 9, Time: 5000, Offset: 5_000_000_000}
	if err = remains.Salvage(r.Context(), to); err == nil {
		_, err = FinishSalvage(fs, salvageTarget)
	}
	return err
}

// expect opens the result strictly, and looks for every batch outside a range of offsets.
func (r *salvageRig) expect(checkpoint, lostFrom, lostTo uint64) {
	r.Helper()
	l, _, err := List(r.fs, salvageTarget).Open(Options{Group: 7, SameBoot: true}, checkpoint)
	r.must(err)
	defer l.Close()
	got, err := allEntries(l, 1<<20)
	r.must(errors.Join(err, l.CheckStart()))
	for _, want := range r.entries {
		if !record.IsData(want.Data) {
			continue
		}
		offset := record.BaseOffset(want.Data)
		found := slices.ContainsFunc(got, func(e record.Entry) bool { return e.Index == want.Index && bytes.Equal(e.Data, want.Data) })
		if found == (lostFrom <= offset && offset < lostTo) {
			r.Errorf("the batch at offset %d: found = %v", offset, found)
		}
	}
	if l.NextOffset() != 5_000_000_000 || got[len(got)-1].Term != 9 {
		r.Errorf("the log ends at offset %d in term %d", l.NextOffset(), got[len(got)-1].Term)
	}
}

func TestSalvageKeepsEveryIntactBatch(t *testing.T) {
	testrace.SkipSequential(t)
	t.Parallel()
	for name, c := range map[string]struct {
		damage   func(*salvageRig)
		from, to uint64
	}{
		"intact":          {func(*salvageRig) {}, 0, 0},
		"body":            {func(r *salvageRig) { r.erase(1, r.batchAt(1)+400, r.batchAt(1)+450) }, 50, 60},
		"batch header":    {func(r *salvageRig) { r.erase(1, r.batchAt(1), r.batchAt(1)+256) }, 50, 60},
		"control entry":   {func(r *salvageRig) { r.erase(2, r.batchAt(2)-72, r.batchAt(2)) }, 0, 0},
		"segment header":  {func(r *salvageRig) { r.erase(2, 0, 64) }, 0, 0},
		"first sector":    {func(r *salvageRig) { r.erase(2, 0, 512) }, 80, 90},
		"start of log":    {func(r *salvageRig) { r.erase(0, 0, 512) }, 0, 10},
		"end of segment":  {func(r *salvageRig) { r.erase(3, r.batchAt(2)+300, 1<<20) }, 140, 160},
		"missing segment": {func(r *salvageRig) { r.must(r.fs.Remove(r.file(2))) }, 80, 120},
		"missing tail":    {func(r *salvageRig) { r.must(errors.Join(r.fs.Remove(r.file(4)), r.fs.Remove(r.file(5)))) }, 160, 200},
	} {
		t.Run(name, func(t *testing.T) {
			for _, index := range []uint64{0, 12, 20, 36} {
				r := newSalvageRig(t)
				c.damage(r)
				r.must(r.salvage(r.fs, record.State{Index: index, Term: min(index, 1), Offset: 5 * index}))
				r.expect(index, c.from, c.to)
			}
		})
	}
}

func TestSalvageSurvivesAPowerLoss(t *testing.T) {
	testrace.SkipSequential(t)
	t.Parallel()
	for failAt, done := 0, false; !done; failAt++ {
		r, ops := newSalvageRig(t), 0
		r.erase(2, r.batchAt(1)+400, r.batchAt(1)+450)
		done = nil == r.salvage(vfs.NewFaulty(r.fs, func(vfs.Op) error {
			if ops++; ops > failAt {
				return syscall.EROFS
			}
			return nil
		}), record.State{})
		r.fs = r.fs.CrashClone(uint64(failAt))
		r.must(r.salvage(r.fs, record.State{}))
		r.expect(0, 90, 100)
	}
}
