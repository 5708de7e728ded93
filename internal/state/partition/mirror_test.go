package partition

import (
	"bytes"
	"math"
	"testing"
	"time"

	cmd "github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/testkit/recordtest"
	"github.com/whippetmq/whippet/wire"
)

// copied returns a mirrored batch of one record, with sequence number 0 and source epoch 7.
func copied(offset, at uint64, producer int64) *Send {
	data := append(make([]byte, record.HeaderSize), recordtest.KafkaBatch{Next: 1, Offsets: []int64{0}, Producer: producer}.Encode()...)
	digest := record.Pack(data, record.Summary{})
	return &Send{Batch: data, Mirrored: &MirrorRecord{Data: data, Digest: digest, Offset: offset, Time: at, Epoch: 7}}
}

func TestEndOfMirrorSeparatesCopiesFromClientWrites(t *testing.T) {
	wantStatus(t, newRig(t, Config{}).commit(copied(0, 1, 0)), cmd.ErrMirrorConflict)

	r := newRig(t, Config{Mirrored: true})
	for _, s := range []*Send{{}, {Restored: true}, {Grant: txn.Grant{Number: 1}}} {
		s.Batch = rawBatch(1, 0, []byte("x"))
		wantStatus(t, r.commit(s), cmd.ErrMirrorTopic)
	}
	end := &Cut{Kind: EndMirror}
	r.p.Admit(end)
	r.p.Rejected([]replica.Request{end})
	wantStatus(t, r.commit(copied(0, 1, 0)), 0)
	for _, s := range []*Send{copied(0, 1, 0), copied(2, 1, 0), {Mirrored: &MirrorRecord{Offset: 1}}} {
		wantStatus(t, r.commit(s), wire.ErrInvalidOffset)
	}

	first, second := r.p.Admit(end), r.p.Admit(&Cut{Kind: EndMirror})
	wantStatus(t, r.commit(copied(1, 1, 0)), cmd.ErrMirrorConflict)
	wantStatus(t, r.send(identity{}, 0, 1), cmd.ErrMirrorTopic)
	r.apply(first, end)
	wantStatus(t, r.send(identity{}, 0, 1), 0)
	r.apply(second)

	checkpoint, restarted := r.p.Checkpoint(nil), New(r.p.cfg)
	if err := restarted.Restore(nil, checkpoint, r.index); err != nil || !bytes.Equal(restarted.Checkpoint(nil), checkpoint) {
		t.Fatalf("the checkpoint changes: %v", err)
	}
	if got := restarted.MirrorPosition(); got != (MirrorPosition{End: 1, Epoch: 7, Ended: true}) || r.p.Admit(end) != nil {
		t.Errorf("position %+v, or the mirror ends again", got)
	}
	for n := range len(checkpoint) {
		if restarted.Restore(nil, checkpoint[:n], r.index) == nil {
			t.Fatalf("%d bytes of the checkpoint are accepted", n)
		}
	}
}

func TestMirroredAppendTime(t *testing.T) {
	r := newRig(t, Config{Mirrored: true})
	for i, c := range []struct {
		source, want uint64
		exact        bool
	}{
		{0, 1, false}, {500, 500, false}, {400, 500, true}, {600, 600, false},
		{rigStart + 5, rigStart, false}, {math.MaxInt64, rigStart, true}, {rigStart + 5, rigStart + 5, true},
	} {
		// Neither an undone admission nor an offset commit may raise the next append time.
		undone, s := copied(uint64(i), rigStart, 9), copied(uint64(i), c.source, 0)
		r.p.Admit(undone)
		r.p.Rejected([]replica.Request{undone})
		s.Mirrored.ExactTime = c.exact
		if r.commit(s); s.Timestamp != c.want {
			t.Errorf("%+v: append time %d, %v", c, s.Timestamp, s.Err)
		}
		r.write(&OffsetWrite{Kind: wire.ConsumerSingle})
	}
}

func TestDeduplicationContinuesAfterTheMirror(t *testing.T) {
	r := newRig(t, Config{Mirrored: true})
	r.clock.Advance(48 * time.Hour)
	r.commit(copied(0, 1, 9))
	r.commit(copied(1, 1, math.MaxInt64))
	const issuedAhead = rigStart + 400*24*3600*1_000_000 // under a wrong clock
	forwarded := copied(2, 1, int64(issuedAhead))
	forwarded.Mirrored.NextProducerID = issuedAhead + 1
	r.commit(forwarded)
	r.tick()
	r.apply(r.p.Admit(&Cut{Kind: EndMirror}))
	r.tick()
	if s := r.commit(sequencedSend(record.Kafka, 9, 0, 0, 1)); !s.Duplicate || s.BaseOffset != 0 {
		t.Errorf("a retry got offset %d, %v", s.BaseOffset, s.Err)
	}
	if s := r.commit(sequencedSend(record.Kafka, issuedAhead, 0, 0, 1)); !s.Duplicate || s.BaseOffset != 2 {
		t.Errorf("a retry with an id from a wrong clock got offset %d, %v", s.BaseOffset, s.Err)
	}
	wantStatus(t, r.commit(sequencedSend(record.Kafka, 9, 0, 1, 1)), 0)
	if r.p.state.table(record.Kafka).rows[math.MaxInt64] != nil {
		t.Error("an id that is far ahead of the clock is remembered")
	}
}

func TestLostEntryForgetsTheSourceEpoch(t *testing.T) {
	r := newRig(t, Config{Mirrored: true})
	r.commit(copied(0, 1, 0))
	r.apply(record.AppendControl(nil, record.KindLost, le.AppendUint64(nil, 5)))
	if got := r.p.MirrorPosition(); got != (MirrorPosition{End: 5, Epoch: -1}) {
		t.Errorf("%+v", got)
	}
}
