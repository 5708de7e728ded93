package partition

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/testkit/testalloc"
	"github.com/whippetmq/whippet/wire"
)

// sequencedSend is a batch of an idempotent producer. Of a Kafka batch only the header matters to a partition.
func sequencedSend(protocol record.Protocol, id uint64, epoch uint16, first uint32, count int) *Send {
	s := new(Send)
	if protocol == record.Iggy {
		s.Batch = rawBatch(count, 0, []byte("x"))
		record.PutSequence(s.Batch, record.Sequence{Producer: id, Epoch: epoch, First: first})
		return s
	}
	rec := make([]byte, 256+61+8)
	binary.BigEndian.PutUint64(rec[256+43:], id)
	binary.BigEndian.PutUint16(rec[256+51:], epoch)
	binary.BigEndian.PutUint32(rec[256+53:], first)
	binary.BigEndian.PutUint32(rec[256+57:], uint32(count))
	s.Pack(rec, record.Summary{Unpacked: 1000})
	return s
}

// commit runs a send to its end.
func (r *rig) commit(s *Send) *Send {
	r.t.Helper()
	if data := r.p.Admit(s); data != nil {
		r.apply(data, s)
	}
	return s
}

// failOver continues on a new primary that has only a checkpoint.
func (r *rig) failOver() {
	r.t.Helper()
	checkpoint := r.p.Checkpoint(nil)
	r.p = New(r.p.cfg)
	if err := errors.Join(r.p.Restore(nil, checkpoint, r.index), r.p.Lead(2, true)); err != nil {
		r.t.Fatal(err)
	}
	if !bytes.Equal(r.p.Checkpoint(nil), checkpoint) {
		r.t.Fatal("the checkpoint changed")
	}
}

func eachProtocol(t *testing.T, test func(t *testing.T, r *rig, protocol record.Protocol)) {
	for name, protocol := range map[string]record.Protocol{"Iggy": record.Iggy, "Kafka": record.Kafka} {
		t.Run(name, func(t *testing.T) { test(t, newRig(t, Config{Keys: testKeys(t, 'a')}), protocol) })
	}
}

func wantStatus(t *testing.T, s *Send, want wire.ErrorCode) {
	t.Helper()
	if got := StatusOf(s.Err); got != want || s.Duplicate {
		t.Errorf("status %d, duplicate %v; want %d", got, s.Duplicate, want)
	}
}

func TestProducerSequences(t *testing.T) {
	steps := []struct {
		name      string
		epoch     uint16
		first     uint32
		count     int
		code      wire.ErrorCode
		offset    uint64
		duplicate bool
	}{
		{"unknown producer, not at 0", 1, 2, 2, 94, 0, false},
		{"first batch", 1, 0, 2, 0, 0, false},
		{"repeat", 1, 0, 2, 0, 0, true},
		{"gap", 1, 3, 1, 92, 0, false},
		{"overlap", 1, 1, 2, 92, 0, false},
		{"same start, other length", 1, 0, 3, 92, 0, false},
		{"second", 1, 2, 3, 0, 2, false},
		{"third", 1, 5, 1, 0, 5, false},
		{"fourth", 1, 6, 1, 0, 6, false},
		{"fifth", 1, 7, 1, 0, 7, false},
		{"repeat of the fifth last", 1, 0, 2, 0, 0, true},
		{"sixth", 1, 8, 1, 0, 8, false},
		{"repeat of the sixth last", 1, 0, 2, 92, 0, false},
		{"repeat within five", 1, 2, 3, 0, 2, true},
		{"older epoch", 0, 9, 1, 93, 0, false},
		{"newer epoch, not at 0", 4, 9, 1, 92, 0, false},
		{"newer epoch", 4, 0, 2, 0, 9, false},
		{"repeat in the older epoch", 1, 8, 1, 93, 0, false},
		{"sequence of the older epoch", 4, 8, 1, 92, 0, false},
		{"repeat in the newer epoch", 4, 0, 2, 0, 9, true},
	}
	for _, failOver := range []bool{false, true} {
		eachProtocol(t, func(t *testing.T, r *rig, protocol record.Protocol) {
			for _, step := range steps {
				s := r.commit(sequencedSend(protocol, 7, step.epoch, step.first, step.count))
				if StatusOf(s.Err) != step.code || s.BaseOffset != step.offset || s.Duplicate != step.duplicate || (s.Receipt == 0) == (s.Err == nil) {
					t.Errorf("%s: %v at offset %d, duplicate %v, receipt %d", step.name, s.Err, s.BaseOffset, s.Duplicate, s.Receipt)
				}
				if failOver {
					r.failOver()
				}
			}
			if r.p.NextOffset() != 11 {
				t.Errorf("%d messages", r.p.NextOffset())
			}
		})
	}
}

func TestProducerNamingsSurviveAFailover(t *testing.T) {
	r := newRig(t, Config{Keys: testKeys(t, 'a')})
	for i, step := range []struct {
		naming record.Naming
		offset uint64
	}{
		{record.Naming{}, 0},
		{record.Naming{Fingerprint: 7}, 0}, // a retry across the upgrade
		{record.Naming{Renames: 1, Fingerprint: 8}, 1},
		{record.Naming{Renames: 1, Fingerprint: 9}, 1}, // without a rename, the sequence number decides
		{record.Naming{Renames: 3, Fingerprint: 8}, 1},
		{record.Naming{Renames: 3, Fingerprint: 9}, 2},
	} {
		s := sequencedSend(record.Kafka, 1, 0, 0, 1)
		s.Naming = step.naming
		if r.commit(s); s.Err != nil || s.BaseOffset != step.offset {
			t.Fatalf("step %d: offset %d, %v; want %d", i, s.BaseOffset, s.Err, step.offset)
		}
		r.failOver()
	}
}

func TestRestartedSequenceIsNotTakenForARetry(t *testing.T) {
	r := newRig(t, Config{})
	send := func(producer uint64, first, fingerprint uint32) *Send {
		s := sequencedSend(record.Kafka, producer, 0, first, 1)
		s.Naming.Fingerprint, s.MayRestart = fingerprint, true
		r.commit(s)
		return s
	}
	for i, step := range []struct {
		producer           uint64
		first, fingerprint uint32
		offset             uint64
	}{
		{1, 0, 7, 0}, {1, 0, 7, 0},
		{1, 1, 8, 1}, {1, 1, 9, 1}, // some clients give a retry new timestamps
		{2, 0, 0, 2}, {2, 0, 7, 2}, // a retry across the upgrade
	} {
		if s := send(step.producer, step.first, step.fingerprint); s.Err != nil || s.BaseOffset != step.offset {
			t.Fatalf("step %d: offset %d, %v; want %d", i, s.BaseOffset, s.Err, step.offset)
		}
	}
	wantStatus(t, send(1, 0, 6), 92)
}

func TestProducerSequenceWraps(t *testing.T) {
	r := newRig(t, Config{})
	wantStatus(t, r.commit(sequencedSend(record.Kafka, 7, 0, 0, math.MaxInt32-1)), 0)
	wantStatus(t, r.commit(sequencedSend(record.Kafka, 7, 0, math.MaxInt32-1, 5)), 0)
	wantStatus(t, r.commit(sequencedSend(record.Kafka, 7, 0, 4, 1)), 92)
	wantStatus(t, r.commit(sequencedSend(record.Kafka, 7, 0, 3, 1)), 0)
}

func TestProducerBatchesInFlight(t *testing.T) {
	eachProtocol(t, func(t *testing.T, r *rig, protocol record.Protocol) {
		admit := func(epoch uint16, first uint32, want wire.ErrorCode) *Send {
			t.Helper()
			s := sequencedSend(protocol, 7, epoch, first, 1)
			r.p.Admit(s)
			wantStatus(t, s, want)
			return s
		}
		empty := r.p.Checkpoint(nil)
		a, b, c := admit(0, 0, 0), admit(0, 1, 0), admit(0, 2, 0)
		admit(0, 1, 57)
		admit(0, 4, 92)
		if !bytes.Equal(r.p.Checkpoint(nil), empty) {
			t.Error("batches in flight are in the checkpoint")
		}
		r.p.Rejected([]replica.Request{c}) // as on a full disk
		admit(0, 3, 92)
		r.apply(a.Batch, a)
		r.apply(b.Batch, b)
		if s := r.commit(sequencedSend(protocol, 7, 0, 1, 1)); !s.Duplicate || s.BaseOffset != 1 {
			t.Errorf("repeat after the commit: %+v", s.Err)
		}
		if s := r.commit(c); s.Err != nil || s.BaseOffset != 2 {
			t.Errorf("the rejected send, submitted again: %v at offset %d", s.Err, s.BaseOffset)
		}
		admit(1, 0, 0)
		admit(0, 3, 58) // not fenced by what may never be committed
		if err := errors.Join(r.p.Lead(1, false), r.p.Lead(3, true)); err != nil {
			t.Fatal(err)
		}
		admit(0, 3, 0)
	})
}

func TestProducerIDsArePerProtocol(t *testing.T) {
	r := newRig(t, Config{})
	wantStatus(t, r.commit(sequencedSend(record.Iggy, 7, 5, 0, 1)), 0)
	wantStatus(t, r.commit(sequencedSend(record.Kafka, 7, 0, 0, 1)), 0)
}

func TestProducersAreForgotten(t *testing.T) {
	// A forgotten Kafka producer may continue. An Iggy producer is told, and starts a new epoch.
	forgotten := map[record.Protocol]wire.ErrorCode{record.Iggy: 94, record.Kafka: 0}
	t.Run("when the table is full", func(t *testing.T) {
		eachProtocol(t, func(t *testing.T, r *rig, protocol record.Protocol) {
			r.p.cfg.Keys = nil
			for id := range uint64(MaxProducers) {
				r.commit(sequencedSend(protocol, id, 0, 0, 1))
			}
			r.commit(sequencedSend(protocol, 0, 0, 1, 1))
			wantStatus(t, r.commit(sequencedSend(protocol, MaxProducers, 0, 0, 1)), 0)
			r.failOver()
			if n := len(r.p.state.producers[protocol].rows); n != MaxProducers {
				t.Errorf("%d rows", n)
			}
			wantStatus(t, r.commit(sequencedSend(protocol, 0, 0, 9, 1)), 92)
			wantStatus(t, r.commit(sequencedSend(protocol, MaxProducers+1, 0, 1, 1)), 94)
			wantStatus(t, r.commit(sequencedSend(protocol, 1, 0, 9, 1)), forgotten[protocol])
		})
	})
	t.Run("after a day", func(t *testing.T) {
		eachProtocol(t, func(t *testing.T, r *rig, protocol record.Protocol) {
			r.commit(sequencedSend(protocol, 1, 0, 0, 1))
			r.commit(sequencedSend(protocol, 2, 0, 0, 1))
			r.clock.Advance(24*time.Hour - time.Second)
			if r.tick() != 0 {
				t.Fatal("forgotten early")
			}
			r.clock.Advance(time.Second)
			records := r.p.Tick(0)
			r.commit(sequencedSend(protocol, 2, 0, 1, 1)) // overtakes the record
			if len(records) != 1 {
				t.Fatalf("%d records", len(records))
			}
			r.apply(records[0])
			r.failOver()
			wantStatus(t, r.commit(sequencedSend(protocol, 2, 0, 9, 1)), 92)
			wantStatus(t, r.commit(sequencedSend(protocol, 1, 0, 9, 1)), forgotten[protocol])
		})
	})
}

func TestProducersAfterTrimAndPurge(t *testing.T) {
	eachProtocol(t, func(t *testing.T, r *rig, protocol record.Protocol) {
		r.commit(sequencedSend(protocol, 7, 0, 0, 2))
		r.apply(r.p.Admit(&Cut{Kind: TrimBelow, Value: 2}))
		if !r.commit(sequencedSend(protocol, 7, 0, 0, 2)).Duplicate {
			t.Error("appended again after a trim")
		}
		r.apply(r.p.Admit(&Cut{Kind: PurgeAll, Value: 1}))
		if s := r.commit(sequencedSend(protocol, 7, 0, 0, 2)); s.Err != nil || s.Duplicate != (protocol == record.Iggy) {
			t.Errorf("after a purge: %v, duplicate %v", s.Err, s.Duplicate)
		}
		wantStatus(t, r.commit(sequencedSend(protocol, 7, 0, 2, 1)), 0)
	})
}

// A restored record keeps its offset and time, gets this cluster's leader epoch, and does not claim its producer's id.
func TestRestorePackedRecord(t *testing.T) {
	old := newRig(t, Config{})
	if err := old.p.Lead(40, true); err != nil {
		t.Fatal(err)
	}
	rec := old.p.Admit(sequencedSend(record.Kafka, 7, 0, 0, 2))
	if epoch := binary.BigEndian.Uint32(rec[256+12:]); epoch != 40 {
		t.Errorf("leader epoch %d in term 40", epoch)
	}
	r := newRig(t, Config{})
	r.clock.Advance(time.Hour)
	s := &Send{Restored: true, Batch: rec}
	if rec[len(rec)-1] ^= 1; s.Verify() == nil {
		t.Error("a corrupt record passes")
	}
	if rec[len(rec)-1] ^= 1; s.Verify() != nil || r.commit(s).Err != nil {
		t.Fatalf("not restored: %v", s.Err)
	}
	if _, ok := record.VerifyPacked(rec); !ok || binary.BigEndian.Uint32(rec[256+12:]) != 1 || s.Timestamp != rigStart {
		t.Errorf("restored as %x", rec)
	}
	wantStatus(t, r.commit(sequencedSend(record.Kafka, 7, 0, 0, 2)), 0)
}

func TestNewerRecordKindIsNotApplied(t *testing.T) {
	r := newRig(t, Config{})
	data := r.p.Admit(&Send{Batch: rawBatch(1, 0, []byte("x"))})
	data[52] = 7
	if err := r.p.Apply(record.Entry{Index: 1, Term: 1, Data: data}, nil); !errors.Is(err, replica.ErrUnknownEntry) || r.p.NextOffset() != 0 {
		t.Errorf("%v, next offset %d", err, r.p.NextOffset())
	}
}

const checkpointHex5 = "0500000000000000 0200000000000000 00ca9a3b00000000 0000000000000000 0000000000000000" +
	"01000000 03000000 09000000 6400000000000000 00ca9a3b00000000" + // external group 9 at offset 100
	"01000000 03 09000000 0167" + // is called g
	"0000000000000000 00000000" + // no Iggy producer
	"0000000000000000 01000000 0700000000000000 00ca9a3b00000000 0400 0100 0000000000000000 00000000 02000000" +
	"00000000" // no dedup rows

func TestCheckpointFormat5(t *testing.T) {
	want := unhex(t, checkpointHex5)
	r := newRig(t, Config{})
	r.commit(sequencedSend(record.Kafka, 7, 4, 0, 2))
	r.write(&OffsetWrite{Kind: external, Key: 9, Offset: 100, Name: "g"})
	if got := r.p.Checkpoint(nil); !bytes.Equal(got, want) {
		t.Errorf("checkpoint\n%x, want\n%x", got, want)
	}
	for n := range want {
		if err := New(r.p.cfg).Restore(nil, want[:n], 1); !errors.Is(err, ErrCorruptRecord) {
			t.Errorf("the first %d bytes: %v", n, err)
		}
	}
}

// Kafka's producers are idempotent by default, so their sends are as hot a path as any.
func TestSequencedSendDoesNotAllocate(t *testing.T) {
	eachProtocol(t, func(t *testing.T, r *rig, protocol record.Protocol) {
		r.p.cfg.Keys = nil
		s := sequencedSend(protocol, 7, 0, 0, 1)
		if protocol == record.Iggy && s.Verify() != nil {
			t.Fatal("invalid batch")
		}
		batch, requests, next := s.Batch, []replica.Request{s}, uint32(0)
		send := func() {
			record.PutSequence(batch, record.Sequence{Producer: 7, First: next})
			s.Batch, s.copied, next = batch, false, next+1
			if err := r.p.Apply(record.Entry{Index: uint64(next), Term: 1, Data: r.p.Admit(s)}, requests); err != nil || s.Err != nil {
				t.Fatal(err, s.Err)
			}
		}
		for range RememberedBatches {
			send()
		}
		if n := testalloc.PerRun(t, 100, send); n != 0 || r.p.NextOffset() != uint64(next) {
			t.Errorf("%v allocations per send, %d of %d messages", n, r.p.NextOffset(), next)
		}
	})
}

func TestPauseAnswersACommittedRepeat(t *testing.T) {
	eachProtocol(t, func(t *testing.T, r *rig, protocol record.Protocol) {
		r.commit(sequencedSend(protocol, 7, 0, 0, 3))
		r.p.cfg.Paused = func() bool { return true }
		if s := r.commit(sequencedSend(protocol, 7, 0, 0, 3)); s.Err != nil || !s.Duplicate {
			t.Errorf("the repeat: duplicate %t, %v", s.Duplicate, s.Err)
		}
		if s := r.commit(sequencedSend(protocol, 7, 0, 3, 1)); !errors.Is(s.Err, replica.ErrNotAdmitted) {
			t.Errorf("the next batch: %v", s.Err)
		}
	})
}
