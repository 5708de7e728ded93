package partition

import (
	"bytes"
	"errors"
	"testing"

	"github.com/whippetmq/whippet/internal/state/share"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/wire"
)

func (r *rig) writeShare(w ShareWrite) (status wire.ErrorCode) {
	w.Done = func(err error) { status = StatusOf(err) }
	if rec := r.p.Admit(&w); rec != nil {
		r.apply(rec, &w)
	}
	return status
}

// rigWithShare has ten messages, and queue 7 at offset 2.
func rigWithShare(t *testing.T) (*rig, ShareLease) {
	r := newRig(t, Config{})
	r.send(client(1), 1, 10)
	r.writeShare(ShareWrite{Op: StartShare, ShareLease: ShareLease{Queue: 7}, Offset: 2})
	lease, _, _ := r.p.OpenShare(7)
	return r, lease
}

func finishing(l ShareLease, from, to uint64) ShareWrite {
	return ShareWrite{Op: ShareOutcomes, ShareLease: l, Outcomes: []share.Outcome{{Span: share.Span{From: from, To: to}, Finished: true}}}
}

func TestOutcomesNeedTheirLease(t *testing.T) {
	write := func(op ShareOp, generation, offset uint64) func(*rig) {
		return func(r *rig) {
			r.writeShare(ShareWrite{Op: op, ShareLease: ShareLease{Queue: 7}, Generation: generation, Offset: offset})
		}
	}
	for name, c := range map[string]struct {
		between func(*rig)
		valid   bool
		start   uint64
	}{
		"second start":                {write(StartShare, 0, 9), true, 5},
		"reset":                       {write(ResetShare, 0, 1), false, 1},
		"reset beyond the end":        {write(ResetShare, 0, 99), false, 10},
		"reset of another generation": {write(ResetShare, 1, 1), true, 5},
		"drop":                        {write(DropShare, 0, 0), false, 0},
		"trim":                        {func(r *rig) { r.apply(r.p.Admit(&Cut{Kind: TrimBelow, Value: 8})) }, true, 8},
		"purge":                       {func(r *rig) { r.apply(r.p.Admit(&Cut{Kind: PurgeAll, Value: 1})) }, false, 0},
		"new term":                    {func(r *rig) { _, _ = r.p.Lead(1, false), r.p.Lead(9, true) }, false, 2},
	} {
		r, lease := rigWithShare(t)
		c.between(r)
		_, valid := r.p.ShareBounds(lease)
		status := r.writeShare(finishing(lease, 0, 5))
		if start := r.p.shareOffset(7).offset + 1; valid != c.valid || (status == 0) != c.valid || start != c.start {
			t.Errorf("%s: lease valid %v, status %d, start %d", name, valid, status, start)
		}
	}
}

func TestSharesInACheckpoint(t *testing.T) {
	r, lease := rigWithShare(t)
	r.writeShare(finishing(lease, 4, 6))
	checkpoint, p := r.p.Checkpoint(nil), New(r.p.cfg)
	for n := range checkpoint {
		if err := p.Restore(nil, checkpoint[:n], r.index); !errors.Is(err, ErrCorruptRecord) {
			t.Fatalf("the first %d bytes: %v", n, err)
		}
	}
	if err := p.Restore(nil, checkpoint, r.index); err != nil || !bytes.Equal(p.Checkpoint(nil), checkpoint) {
		t.Fatalf("the checkpoint has changed: %v", err)
	}
	if _, err := CheckpointKeys(checkpoint); err != nil {
		t.Errorf("an encrypted replica cannot install it: %v", err)
	}
	if _, _, ok := p.OpenShare(7); ok {
		t.Error("a follower got a lease")
	}
	r.writeShare(ShareWrite{Op: DropShare, ShareLease: lease})
	if err := p.Restore(nil, r.p.Checkpoint(nil), r.index); err != nil || p.shares.Load() != nil {
		t.Fatalf("a dropped queue has survived a snapshot: %v", err)
	}
}

func TestTruncatedShareRecordChangesNothing(t *testing.T) {
	r, lease := rigWithShare(t)
	w := finishing(lease, 2, 4)
	w.Outcomes = append(w.Outcomes, w.Outcomes[0])
	rec := r.p.Admit(&w)
	err := r.p.Apply(record.Entry{Index: r.index + 1, Term: 1, Data: rec[:len(rec)-1]}, nil)
	if !errors.Is(err, ErrCorruptRecord) || r.p.shareOffset(7).offset != 1 {
		t.Fatalf("%v, %+v", err, r.p.shareOffset(7))
	}
}
