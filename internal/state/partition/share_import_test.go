package partition

import (
	"bytes"
	"testing"

	"github.com/whippetmq/whippet/internal/state/share"
)

func TestCopiedQueueFollowsItsSource(t *testing.T) {
	r, queue := newRig(t, Config{Mirrored: true}), ShareLease{Queue: 7}
	for offset := range uint64(10) {
		r.commit(copied(offset, 1, 0))
	}
	copyAndExpect := func(what string, sourceStart, start, want uint64) ShareLease {
		t.Helper()
		r.writeShare(ShareWrite{Op: CopyShare, ShareLease: queue, Offset: sourceStart, Progress: share.StartAt(start)})
		lease, got, _ := r.p.OpenShare(7)
		if got.Start() != want {
			t.Fatalf("%s: the queue starts at %d, want %d", what, got.Start(), want)
		}
		checkpoint, p := r.p.Checkpoint(nil), New(r.p.cfg)
		if err := p.Restore(nil, checkpoint, r.index); err != nil || !bytes.Equal(p.Checkpoint(nil), checkpoint) ||
			p.shares.Load().queues[7].copied != r.p.shares.Load().queues[7].copied {
			t.Fatalf("%s: a checkpoint has changed the queue: %v", what, err)
		}
		return lease
	}
	r.writeShare(ShareWrite{Op: StartShare, ShareLease: queue})
	copyAndExpect("beyond the end", 0, 99, 10)
	lease := copyAndExpect("a reset at the source", 0, 2, 2)
	r.writeShare(finishing(lease, 2, 4))
	if copyAndExpect("local work", 0, 2, 4) != lease {
		t.Error("a copy without effect has ended the lease")
	}
	copyAndExpect("more work at the source", 0, 6, 6)
	copyAndExpect("retention at the source", 8, 8, 6)
	r.apply(r.p.Admit(&Cut{Kind: EndMirror}))
	copyAndExpect("after the promotion", 0, 9, 6)
}

func TestCopyReleasesLocksOnlyIfItEndsTheLease(t *testing.T) {
	q, log := &sharedQueue{Progress: share.StartAt(0)}, share.Span{To: 10}
	q.Apply(share.Outcome{Span: share.Span{From: 5, To: 6}, State: share.State{Due: 99, Token: 1, Deliveries: 1}})
	if got, _ := q.follow(share.StartAt(0), 0, log); !q.Equal(got) {
		t.Errorf("a copy without news has changed the queue to %v", got)
	}
	if got, _ := q.follow(share.StartAt(2), 0, log); !got.Equal(share.StartAt(2)) {
		t.Errorf("the lock has outlived its receipt: %v", got)
	}
}
