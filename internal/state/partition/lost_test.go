package partition

import (
	"errors"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/vfs"
	cmd "github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/testkit/recordtest"
	"github.com/whippetmq/whippet/wire"
)

func lostEntry(next uint64) []byte {
	return record.AppendControl(nil, record.KindLost, le.AppendUint64(nil, next))
}

// Each kind of record is lost in turn. The loss is reported, and the later records lead to the same state as without it.
func TestLossOfEachKind(t *testing.T) {
	t.Parallel()
	producer := txn.Producer{ID: 1}
	control := func(kind record.Kind, body []byte) []byte { return record.AppendControl(nil, kind, body) }
	prepare := func(n txn.Number, expected, offset uint64) []byte {
		o := PreparedOffset{Kind: wire.ConsumerSingle, Key: 1, Expected: expected, Offset: offset}
		return control(record.KindPrepareOffset, appendPrepare(nil, prepareRecord{producer, n, 10, o}))
	}
	commit := func(n txn.Number) []byte {
		return control(record.KindEndTransaction, appendEnd(nil, 5, txn.Marker{Producer: producer, Number: n, Commit: true}))
	}
	// The primary writes these again when it finds that they have had no effect.
	repeated := [][]byte{
		trimEntry(1), tierEntry(uploadOf(0, 2)), tierEntry(uploadOf(2, 4)), control(record.KindEndMirror, make([]byte, 8)),
		newRig(t, Config{}).p.Admit(&ShareWrite{Op: StartShare, ShareLease: ShareLease{Queue: 7}, Offset: 2}),
	}
	log := slices.Concat([][]byte{
		recordtest.Batch(0, 5, nil, nil, nil, nil),
		recordtest.Transactional(recordtest.Batch(4, 5, nil, nil), producer, 16, 0), recordtest.Marker(6, 5, producer, 16, false),
		control(record.KindCommands, appendCommands(nil, 5, 10, []command{{op: opStore, target: offsetKey{wire.ConsumerSingle, 1}, offset: 1}})),
		prepare(32, 1, 2), commit(32), prepare(48, 2, 3), commit(48),
		control(record.KindForget, appendForget(nil, 1, nil)), control(record.KindForgetProducers, make([]byte, 8)),
		control(record.KindSeal, nil), control(record.KindTerm, nil), control(record.KindConfChange, nil),
		keptEntry(record.Kept{Next: 2, First: true}), lostEntry(7), control(record.KindGapDue, le.AppendUint64(nil, MinGap)),
	}, repeated, repeated)
	index := control(record.KindAbortIndex, appendAborts(make([]byte, 8), []txn.Abort{abortOf(1, 4, 6)}))
	for k := range math.MaxUint8 {
		kind, log := record.Kind(k+1), log
		switch err := newRig(t, Config{}).p.Apply(record.Entry{Data: control(kind, nil)}, nil); {
		case errors.Is(err, replica.ErrUnknownEntry) && strings.HasPrefix(err.Error(), "record of kind"):
			continue
		case kind == record.KindPurge: // see TestLostPurgeIsNotRepeated
			continue
		case kind == record.KindAbortIndex: // an intact one would be read from a file
			log = slices.Concat(log, [][]byte{index})
		}
		t.Run(kind.String(), func(t *testing.T) {
			at := slices.IndexFunc(log, func(data []byte) bool { return record.KindOf(data) == kind })
			if at < 0 {
				t.Fatal("the log has no record of this kind")
			}
			var reported []uint64
			r := newRig(t, Config{Mirrored: true, OnRecordLost: func(index uint64) { reported = append(reported, index) }})
			for _, data := range slices.Replace(slices.Clone(log), at, at+1, lostEntry(7)) {
				r.apply(data)
			}
			r.expectOffset(1, 3)
			expectEnds(t, r.p, Ends{7, 7, 4})
			expectAborts(t, r.p, 1, 7, abortOf(1, 4, 6))
			if m := r.p.MirrorPosition(); !m.Ended || m.Start != 1 || r.p.Manifest().End() != 4 || r.p.shareOffset(7).offset != 1 {
				t.Errorf("mirror %+v, manifest %+v, queue %+v", m, r.p.Manifest(), r.p.shareOffset(7))
			}
			if !slices.Contains(reported, uint64(at+1)) {
				t.Errorf("reported %v, want %d", reported, at+1)
			}
		})
	}
}

func TestOffsetsAreComparedAgainInTheTermAfterALoss(t *testing.T) {
	r := newRig(t, Config{})
	r.send(client(1), 0, 10)
	r.apply(lostEntry(10))
	q := prepareUnder(grantTo(r.p, 1, 0, 16), 1, 3, 4)
	err := r.p.Apply(record.Entry{Index: 3, Term: 2, Data: r.p.Admit(q)}, []replica.Request{q})
	if err != nil || StatusOf(q.Err) != cmd.ErrOffsetConflict {
		t.Errorf("got %v and %v, want a conflict", err, q.Err)
	}
}

func TestLostRecordDoesNotJoinTwoPasses(t *testing.T) {
	r := newRig(t, Config{})
	r.send(client(1), 0, 10)
	r.apply(keptEntry(record.Kept{Next: 4, First: true}))
	r.apply(lostEntry(10))
	if r.apply(keptEntry(record.Kept{Base: 4, Next: 8, Last: true})); r.p.Image() != nil {
		t.Error("the records of two passes form an image")
	}
}

func TestLostMarkerIsReported(t *testing.T) {
	for _, restored := range []bool{false, true} {
		var lost []LostMarker
		r := newRig(t, Config{OnMarkerLost: func(m LostMarker) { lost = append(lost, m) }})
		if r.expect(sendUnder(grantTo(r.p, 1, 0, 16), 0, 2), 0); restored {
			r.failOver()
		}
		r.apply(lostEntry(3))
		r.apply(recordtest.Transactional(recordtest.Batch(3, 5, nil), txn.Producer{ID: 1}, 32, 2))
		r.apply(recordtest.Marker(4, 5, txn.Producer{ID: 1}, 32, false))
		if want := []LostMarker{{1, 0, 2}}; !slices.Equal(lost, want) {
			t.Errorf("reported %v, want %v", lost, want)
		}
	}
}

// The offsets do not reveal the lost purge of an empty partition.
func TestLostPurgeIsNotRepeated(t *testing.T) {
	n := startNode(t, vfs.NewMem(1))
	defer n.stop()
	purged := make(chan struct{})
	if err := n.g.Submit(t.Context(), &Cut{Kind: PurgeAll, Value: 1, Done: func(*Cut) { close(purged) }}); err != nil {
		t.Fatal(err)
	}
	<-purged
	if s := n.send(1, 1, rawBatch(1, 0, nil)); s.Err != nil {
		t.Fatal(s.Err)
	}
	r := newRig(t, Config{})
	r.apply(lostEntry(0))
	r.apply(recordtest.Batch(0, 5, nil))
	r.p.log.Store(n.p.log.Load())
	if err := r.p.Lead(2, true); !errors.As(err, new(*InvariantError)) {
		t.Errorf("got %v", err)
	}
}

func TestAgeOfATransactionWhoseNumberIsAhead(t *testing.T) {
	r, began := newRig(t, Config{}), time.Duration(rigStart)*time.Microsecond
	g := grantTo(r.p, 1, 0, txn.NextNumber(0, 0, began+720*time.Hour))
	expect := func(want time.Duration) {
		t.Helper()
		if got := r.p.OpenSince(1, g.Number); got != want {
			t.Errorf("open since %v, want %v", got, want)
		}
	}
	r.expect(sendUnder(g, 0, 1), 0)
	r.clock.Advance(time.Minute)
	r.expect(sendUnder(g, 1, 1), 0)
	expect(began)
	r.failOver()
	expect(began + time.Minute)
	r.apply(record.AppendControl(nil, record.KindSeal, le.AppendUint64(nil, 5)))
	expect(5 * time.Microsecond)
}
