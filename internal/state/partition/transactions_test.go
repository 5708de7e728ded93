package partition

import (
	"bytes"
	"errors"
	"slices"
	"testing"
	"time"

	cmd "github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/testkit/recordtest"
	"github.com/whippetmq/whippet/wire"
)

// grantTo returns a grant that is requested now.
func grantTo(p *Replica, id int64, epoch int16, number txn.Number) txn.Grant {
	return txn.Grant{Producer: txn.Producer{ID: id, Epoch: epoch}, Number: number, Seen: p.applied}
}

// sendUnder is an Iggy batch of a transaction.
func sendUnder(g txn.Grant, sequence int32, count int) *Send {
	return &Send{Batch: rawBatch(count, 0, []byte("x")), Grant: g, Sequence: sequence}
}

func markerFor(g txn.Grant, commit bool) *Marker {
	return &Marker{Marker: txn.Marker{Producer: g.Producer, Number: g.Number, Commit: commit}, Done: func(*Marker) {}}
}

func errOf(r replica.Request) error {
	switch r := r.(type) {
	case *Send:
		return r.Err
	case *Marker:
		return r.Err
	case *Prepare:
		return r.Err
	}
	return r.(*Cut).Err
}

// expect runs a request to its end, and checks its status.
func (r *rig) expect(q replica.Request, want wire.ErrorCode) {
	r.t.Helper()
	if data := r.p.Admit(q); data != nil {
		r.apply(data, q)
	}
	if got := StatusOf(errOf(q)); got != want {
		r.t.Fatalf("%T: status %d, want %d", q, got, want)
	}
}

func expectEnds(t testing.TB, p *Replica, want Ends) {
	t.Helper()
	if got := p.Ends(); got != want {
		t.Fatalf("ends %+v, want %+v", got, want)
	}
}

func expectAborts(t testing.TB, p *Replica, from, to uint64, want ...txn.Abort) {
	t.Helper()
	if got, err := p.Aborts(from, to); err != nil || !slices.Equal(got, want) {
		t.Fatalf("%d aborts from %d to %d, want %d: %.5v, want %.5v, %v", len(got), from, to, len(want), got[:min(5, len(got))],
			want[:min(5, len(want))], err)
	}
}

func abortOf(id int64, first, marker uint64) txn.Abort {
	return txn.Abort{ProducerID: id, FirstOffset: first, MarkerOffset: marker}
}

func TestEndsFollowTransactions(t *testing.T) {
	r := newRig(t, Config{})
	r.send(client(1), 0, 2)
	a, b := grantTo(r.p, 1, 0, 16), grantTo(r.p, 2, 0, 32)
	for _, step := range []struct {
		request replica.Request
		want    Ends
	}{
		{sendUnder(a, 0, 3), Ends{5, 2, 2}},
		{sendUnder(b, 0, 1), Ends{6, 2, 2}},
		{markerFor(a, true), Ends{7, 5, 5}},
		{&Send{Batch: rawBatch(1, 0, nil)}, Ends{8, 5, 5}},
		{sendUnder(b, 1, 1), Ends{9, 5, 5}},
		{markerFor(b, false), Ends{10, 10, 8}},
		{markerFor(b, false), Ends{10, 10, 8}},
		{markerFor(grantTo(r.p, 3, 0, 48), true), Ends{10, 10, 8}},
		{&Send{Batch: rawBatch(1, 0, nil)}, Ends{11, 11, 11}},
	} {
		r.expect(step.request, 0)
		expectEnds(t, r.p, step.want)
		r.failOver()
		expectEnds(t, r.p, step.want)
	}
	expectAborts(t, r.p, 0, 5)
	expectAborts(t, r.p, 0, 6, abortOf(2, 5, 9))
	expectAborts(t, r.p, 9, 11, abortOf(2, 5, 9))
	expectAborts(t, r.p, 10, 11)
}

func TestTransactionalRefusals(t *testing.T) {
	eachProtocol(t, func(t *testing.T, r *rig, protocol record.Protocol) {
		send := func(g txn.Grant, sequence uint32) *Send {
			s := sendUnder(g, int32(sequence), 1)
			if protocol == record.Kafka {
				s = sequencedSend(protocol, uint64(g.Producer.ID), uint16(g.Producer.Epoch), sequence, 1)
				s.Grant = g
			}
			return s
		}
		superseded := 0
		r.p.cfg.OnSuperseded = func() { superseded++ }
		g := grantTo(r.p, 7, 1, 32)
		r.expect(send(g, 0), 0)
		repeated := send(g, 0)
		if r.expect(repeated, 0); !repeated.Duplicate || !r.p.GrantValid(g) {
			t.Errorf("duplicate %v, valid %v", repeated.Duplicate, r.p.GrantValid(g))
		}
		r.expect(send(g, 2), cmd.ErrProducerSequence)
		r.expect(send(grantTo(r.p, 7, 0, 32), 1), cmd.ErrProducerFenced)
		r.expect(send(grantTo(r.p, 7, 1, 16), 1), cmd.ErrNotInTransaction)
		r.expect(send(grantTo(r.p, 8, -1, 16), 0), wire.ErrInvalidCommand)
		r.expect(sequencedSend(record.Kafka, 7, 1, 1, 1), cmd.ErrTransactionState)
		r.expect(sequencedSend(record.Iggy, 7, 0, 0, 1), 0) // another namespace

		next := grantTo(r.p, 7, 1, 48)
		r.expect(send(next, 1), cmd.ErrTransactionBusy)
		r.expect(markerFor(next, true), cmd.ErrTransactionBusy)
		want := []txn.Open{{Producer: g.Producer, Number: 32, Superseded: true}}
		if open := r.p.OpenTransactions(); superseded != 2 || !slices.Equal(open, want) {
			t.Errorf("%d signals, open %+v", superseded, open)
		}

		first, again := markerFor(g, true), markerFor(g, false)
		r.expect(first, 0)
		if r.expect(again, 0); !first.Ended || again.Ended || r.p.GrantValid(g) || r.p.OpenTransactions() != nil {
			t.Errorf("ended %v and %v, valid %v", first.Ended, again.Ended, r.p.GrantValid(g))
		}
		r.expect(send(g, 1), cmd.ErrNotInTransaction)
		r.expect(send(next, 1), 0)
		r.expect(markerFor(grantTo(r.p, 7, 2, 48), false), 0) // a timeout raises the epoch
		r.expect(send(next, 2), cmd.ErrProducerFenced)
		r.expect(sequencedSend(record.Kafka, 7, 1, 2, 1), cmd.ErrProducerFenced)
	})
}

func TestInvalidTransactionalRequests(t *testing.T) {
	r := newRig(t, Config{})
	g := grantTo(r.p, 7, 1, 16)
	other, gap := sequencedSend(record.Kafka, 8, 1, 0, 1), recordtest.Gap(0, 1, 5)
	other.Grant = g
	for _, q := range []replica.Request{
		other, sendUnder(g, -1, 1), markerFor(txn.Grant{}, true), markerFor(grantTo(r.p, -1, 0, 16), true),
		&Send{Batch: gap}, &Send{Batch: gap, Restored: true, Grant: g},
		&Send{Batch: recordtest.Marker(0, 1, g.Producer, 16, true), Restored: true},
	} {
		r.expect(q, wire.ErrInvalidCommand)
	}
	if err := r.p.Lead(1, false); err != nil {
		t.Fatal(err)
	}
	for _, q := range []replica.Request{sendUnder(g, 0, 1), markerFor(g, true), prepareUnder(g, 1, NoOffset, 0)} {
		r.expect(q, wire.ErrTransientNotAccepted)
	}
	if r.index != 0 || r.p.Transactional() {
		t.Errorf("%d entries", r.index)
	}
}

// A batch and its marker may be admitted in either order before anything is applied.
func TestMarkerInFlight(t *testing.T) {
	r := newRig(t, Config{})
	early, late := grantTo(r.p, 1, 0, 16), grantTo(r.p, 2, 0, 32)
	requests := []replica.Request{sendUnder(early, 0, 2), markerFor(early, false), markerFor(late, false)}
	var entries [][]byte
	for _, q := range requests {
		entries = append(entries, r.p.Admit(q))
	}
	if !record.IsMarker(entries[1]) || record.KindOf(entries[2]) != record.KindEndTransaction {
		t.Fatalf("entries % x", entries[1:])
	}
	r.expect(sendUnder(early, 2, 1), cmd.ErrNotInTransaction)
	r.expect(sendUnder(late, 0, 1), cmd.ErrNotInTransaction)
	r.expect(markerFor(early, false), wire.ErrTransientNotCommitted)
	if !bytes.Equal(r.p.Checkpoint(nil), New(r.p.cfg).Checkpoint(nil)) {
		t.Error("admission has changed the applied state")
	}
	for i, q := range requests {
		r.apply(entries[i], q)
	}
	expectEnds(t, r.p, Ends{3, 3, 0})
	expectAborts(t, r.p, 0, 3, abortOf(1, 0, 2))
}

func TestRowEvictedBetweenGrantAndAppend(t *testing.T) {
	for name, evict := range map[string]func(r *rig){
		"by other producers": func(r *rig) {
			for id := range int64(MaxEndedTransactions) {
				r.expect(markerFor(grantTo(r.p, 100+id, 0, 64), true), 0)
			}
		},
		"by a purge": func(r *rig) { r.expect(&Cut{Kind: PurgeAll, Value: 1}, 0) },
		"by expiry": func(r *rig) {
			r.clock.Advance(25 * time.Hour)
			r.tick()
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, Config{})
			old, g := grantTo(r.p, 1, 0, 16), grantTo(r.p, 1, 0, 32)
			r.expect(sendUnder(g, 0, 1), 0)
			r.expect(markerFor(g, false), 0)
			evict(r)
			r.failOver()
			if r.p.state.transactions.rows[1] != nil || r.p.GrantValid(g) {
				t.Fatal("the row is still there, or the grant is valid")
			}
			r.expect(sendUnder(g, 1, 1), cmd.ErrStaleGrant)
			r.expect(markerFor(old, true), 0) // recreates the row with a lower number
			r.expect(sendUnder(g, 1, 1), cmd.ErrStaleGrant)
			r.expect(prepareUnder(g, 1, NoOffset, 0), cmd.ErrStaleGrant)
			r.expect(resumed(sendUnder(grantTo(r.p, 1, 0, 48), 1, 1)), 0)
			r.expect(sendUnder(g, 2, 1), cmd.ErrNotInTransaction)
		})
	}
}

// An open transaction is never evicted, and its grant stays valid however old it is.
func TestOpenTransactionOutlivesEvictions(t *testing.T) {
	r := newRig(t, Config{})
	g := grantTo(r.p, 1, 0, 16)
	r.expect(sendUnder(g, 0, 1), 0)
	for id := range int64(MaxEndedTransactions + 10) {
		r.expect(markerFor(grantTo(r.p, 100+id, 0, 32), true), 0)
	}
	if n := len(r.p.state.transactions.rows); n != MaxEndedTransactions+1 {
		t.Errorf("%d rows", n)
	}
	r.clock.Advance(25 * time.Hour)
	r.tick()
	r.expect(resumed(sendUnder(g, 1, 1)), 0)
	r.expect(markerFor(g, false), 0)
	expectAborts(t, r.p, 0, 3, abortOf(1, 0, 2))
}

func TestTooManyOpenTransactions(t *testing.T) {
	r := newRig(t, Config{})
	for id := range int64(MaxOpenTransactions - 1) {
		r.expect(sendUnder(grantTo(r.p, id, 0, 16), 0, 1), 0)
	}
	// Neither is applied. Only the second opens a transaction.
	more, last := sendUnder(grantTo(r.p, 0, 0, 16), 1, 1), sendUnder(grantTo(r.p, 9000, 0, 16), 0, 1)
	if r.p.Admit(more) == nil || r.p.Admit(last) == nil {
		t.Fatal(more.Err, last.Err)
	}
	r.expect(sendUnder(grantTo(r.p, 9001, 0, 16), 0, 1), cmd.ErrTooManyTransactions)
	r.p.Rejected([]replica.Request{last, more})
	r.expect(sendUnder(grantTo(r.p, 9001, 0, 16), 0, 1), 0)
	r.expect(prepareUnder(grantTo(r.p, 9002, 0, 16), 1, NoOffset, 0), cmd.ErrTooManyTransactions)
	r.expect(markerFor(grantTo(r.p, 9003, 0, 16), false), 0)
	r.expect(sendUnder(grantTo(r.p, 0, 0, 16), 1, 1), 0)
	r.expect(markerFor(grantTo(r.p, 0, 0, 16), true), 0)
	r.expect(sendUnder(grantTo(r.p, 9002, 0, 16), 0, 1), 0)
}

// resumed marks a batch as the oldest that its producer retries.
func resumed(s *Send) *Send {
	s.Resumes = true
	return s
}

func TestPurgeWithAnOpenTransaction(t *testing.T) {
	r := newRig(t, Config{})
	aborted := grantTo(r.p, 1, 0, 16)
	r.expect(sendUnder(aborted, 0, 1), 0)
	r.expect(markerFor(aborted, false), 0)
	g := grantTo(r.p, 2, 0, 32)
	r.expect(sendUnder(g, 0, 5), 0)
	r.expect(prepareUnder(g, 1, NoOffset, 3), 0)
	r.expect(&Cut{Kind: PurgeAll, Value: 1}, 0)
	expectEnds(t, r.p, Ends{})

	r.send(client(1), 0, 4)
	r.expect(sendUnder(g, 5, 1), cmd.ErrProducerUnknown) // an earlier batch may have been refused
	r.expect(resumed(sendUnder(g, 5, 1)), 0)
	expectEnds(t, r.p, Ends{5, 4, 4})
	expectAborts(t, r.p, 0, 5)
	r.expect(markerFor(g, true), 0)
	expectEnds(t, r.p, Ends{6, 6, 5})
	r.expectOffset(1, NoOffset)
}

// A sole replica replaces corrupt entries with KindLost when it replays its log.
func TestLostTransactionEntries(t *testing.T) {
	first := txn.Producer{ID: 1}
	batch := func(base uint64, number txn.Number) []byte {
		return recordtest.Transactional(recordtest.Batch(base, 5, nil, nil), first, number, uint32(base))
	}
	lost := func(next uint64) []byte {
		return record.AppendControl(nil, record.KindLost, le.AppendUint64(nil, next))
	}
	end := record.AppendControl(nil, record.KindEndTransaction, appendEnd(nil, 5, txn.Marker{Producer: first, Number: 32, Commit: true}))
	for name, tt := range map[string]struct {
		entries [][]byte
		ends    Ends
		aborts  []txn.Abort
	}{
		"the batch":  {[][]byte{lost(2), recordtest.Marker(2, 5, first, 16, false)}, Ends{3, 3, 2}, nil},
		"the marker": {[][]byte{batch(0, 16), lost(3)}, Ends{3, 0, 0}, nil},
		"the marker before another transaction": {
			[][]byte{batch(0, 16), lost(3), batch(3, 32), recordtest.Marker(5, 5, first, 32, true)}, Ends{6, 6, 5}, []txn.Abort{abortOf(1, 0, 2)},
		},
		"the marker before an end record": {[][]byte{batch(0, 16), lost(3), end}, Ends{3, 3, 3}, []txn.Abort{abortOf(1, 0, 2)}},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, Config{})
			for _, data := range tt.entries {
				r.apply(data)
			}
			r.failOver()
			expectEnds(t, r.p, tt.ends)
			expectAborts(t, r.p, 0, 10, tt.aborts...)
			r.expect(markerFor(grantTo(r.p, 1, 0, 16), true), 0) // as after an outcome query
			if ends := r.p.Ends(); ends.Stable != ends.Next {
				t.Errorf("ends %+v", ends)
			}
		})
	}
}

func TestRestoredGap(t *testing.T) {
	r := newRig(t, Config{Keys: testKeys(t, 'a')})
	restore := func(rec []byte, want wire.ErrorCode) {
		t.Helper()
		s := &Send{Batch: rec, Restored: true}
		if err := s.Verify(); err != nil {
			t.Fatal(err)
		}
		r.expect(s, want)
	}
	restore(recordtest.Gap(0, 5, record.MaxGap), 0)
	expectEnds(t, r.p, Ends{record.MaxGap, record.MaxGap, 0})
	restore(recordtest.Gap(record.MaxGap+1, 5, 1), wire.ErrInvalidOffset)
	r.send(client(1), 0, 2)
	restore(recordtest.Gap(record.MaxGap+2, 5, 3), 0)
	r.expect(&Cut{Kind: TrimBelow, Value: record.MaxGap + 1}, 0)
	expectEnds(t, r.p, Ends{record.MaxGap + 5, record.MaxGap + 5, record.MaxGap + 2})
	r.expect(&Cut{Kind: TrimBelow, Value: record.MaxGap + 3}, 0)
	r.failOver()
	expectEnds(t, r.p, Ends{record.MaxGap + 5, record.MaxGap + 5, record.MaxGap + 3})

	corrupt := recordtest.Gap(0, 5, 1)
	corrupt[48]++
	if err := (&Send{Batch: corrupt, Restored: true}).Verify(); !errors.Is(err, wire.ErrInvalidBatchChecksum) {
		t.Errorf("a corrupt gap: %v", err)
	}
	if (&Send{Batch: recordtest.Gap(0, 5, 1)}).Verify() == nil {
		t.Error("a client's gap passes")
	}
}

// A replica without the key keeps the same transaction state.
func TestTransactionsNeedNoKey(t *testing.T) {
	r, keyless := newRig(t, Config{Keys: testKeys(t, 'a')}), newRig(t, Config{})
	g := grantTo(r.p, 1, 0, 16)
	for i, q := range []replica.Request{sendUnder(g, 0, 2), markerFor(g, false)} {
		data := r.p.Admit(q)
		if _, encrypted := record.KeyOf(data); encrypted != (i == 0) {
			t.Errorf("%T: encrypted %v", q, encrypted)
		}
		keyless.apply(data)
		r.apply(data, q)
	}
	expectAborts(t, keyless.p, 0, 3, abortOf(1, 0, 2))
	if !bytes.Equal(r.p.Checkpoint(nil), keyless.p.Checkpoint(nil)) {
		t.Error("the checkpoints differ")
	}
}

func TestPartitionWithoutTransactions(t *testing.T) {
	r := newRig(t, Config{})
	r.send(client(1), 1, 2)
	r.expect(sequencedSend(record.Kafka, 7, 0, 0, 1), 0)
	r.tick()
	if format := le.Uint64(r.p.Checkpoint(nil)); format != checkpointWide || r.p.Transactional() || r.p.admission != nil {
		t.Errorf("format %d, transactional %v, admission %v", format, r.p.Transactional(), r.p.admission)
	}
	if n := testing.AllocsPerRun(100, func() {
		if aborts, err := r.p.Aborts(0, 3); aborts != nil || err != nil || r.p.Ends() != (Ends{3, 3, 3}) {
			t.Fatal(aborts, err, r.p.Ends())
		}
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func TestDescribeProducers(t *testing.T) {
	r := newRig(t, Config{})
	r.expect(sequencedSend(record.Iggy, 1, 0, 0, 1), 0)
	r.expect(sequencedSend(record.Kafka, 2, 3, 0, 4), 0)
	r.expect(sendUnder(grantTo(r.p, 3, 0, 16), 0, 2), 0)
	r.expect(sendUnder(grantTo(r.p, 4, 0, 32), 0, 1), 0)
	r.expect(markerFor(grantTo(r.p, 4, 1, 32), true), 0)
	r.expect(markerFor(grantTo(r.p, 5, 0, 48), true), 0)
	d, at := &DescribeProducers{Done: func(*DescribeProducers) {}}, int64(rigStart/1000)
	want := []ProducerState{
		{txn.Producer{ID: 2, Epoch: 3}, 3, at, -1}, {txn.Producer{ID: 3}, 1, at, 5}, {txn.Producer{ID: 4, Epoch: 1}, -1, at, -1},
	}
	if r.p.Admit(d) != nil || !slices.Equal(d.Producers, want) {
		t.Errorf("%+v, %v", d.Producers, d.Err)
	}
}

func TestRetentionStopsAtTheStableOffset(t *testing.T) {
	s := newShelf(t, 1000)
	s.send(1, 1000)
	g := grantTo(s.p, 1, 0, 16)
	s.run(sendUnder(g, 0, 20))
	s.send(1, 1000)
	s.clock.Advance(time.Hour)
	expire := Retention{Expiry: 1, Abandoned: day}
	if s.due(expire); s.p.keep.Load() != 1 {
		t.Fatalf("log start %d with a transaction open at 1", s.p.keep.Load())
	}
	s.run(&Cut{Kind: TrimBelow, Value: 5}) // DeleteRecords may pass it
	expectEnds(t, s.p, Ends{22, 5, 5})
	s.run(markerFor(g, false))
	expectAborts(t, s.p, 5, 23, abortOf(1, 1, 22))

	// A consumer that has read every message cannot commit the offset of the marker, and must not hold its segment.
	s.run(store(1, 21))
	s.clock.Advance(time.Hour)
	if s.due(expire); s.p.keep.Load() != 23 || len(s.p.Holders(expire)) != 0 {
		t.Errorf("log start %d, holders %+v", s.p.keep.Load(), s.p.Holders(expire))
	}
	expectAborts(t, s.p, 0, 23)
}
