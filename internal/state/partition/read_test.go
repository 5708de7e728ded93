package partition

import (
	"errors"
	"slices"
	"testing"

	"github.com/whippetmq/whippet/internal/storage/reader"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/testkit/recordtest"
	"github.com/whippetmq/whippet/wire"
)

// The host applies a batch of entries before it tells the log. A poll in between must not get the purged messages at the new offsets.
func TestPollBetweenAPurgeAndTheEndOfItsBatch(t *testing.T) {
	s := fivefold(t)
	purge := s.place(s.p.Admit(&Cut{Kind: PurgeAll, Value: 1, Done: func(*Cut) {}}), nil)
	batch := s.place(recordtest.Batch(0, 1, []byte("after the purge")), nil)
	if err := errors.Join(s.p.Apply(purge, nil), s.p.Apply(batch, nil)); err != nil {
		t.Fatal(err)
	}
	var r PollResult
	defer r.Release()
	err := s.p.Poll(PollQuery{Strategy: wire.FromFirst(), Count: 5}, &r)
	got, invalid := recordtest.Decode(slices.Concat(r.Records()...))
	if err = errors.Join(err, invalid, recordtest.SameMessages(got, recordtest.Messages(batch.Data))); err != nil {
		t.Error(err)
	}
}

func TestReadTakesANewViewAfterErrGone(t *testing.T) {
	s := fivefold(t)
	for failures, want := range map[int]error{0: nil, 2: nil, maxViews + 1: reader.ErrGone} {
		attempts := 0
		err := s.p.readConsistently(func(state readState) error {
			if state.view.End != 0 {
				t.Error("the view of the previous attempt was not released")
			}
			if attempts++; attempts <= failures {
				return errors.Join(state.log.View(state.view, 0, 1, 1), reader.ErrGone)
			}
			return nil
		})
		if !errors.Is(err, want) || attempts != min(failures, maxViews)+1 {
			t.Errorf("%d failures: %d attempts, %v", failures, attempts, err)
		}
	}
}

// compactedShelf is fivefold with an image of one message in place of the first 40.
func compactedShelf(t *testing.T) *shelf {
	s := fivefold(t)
	var builder record.KeptBuilder
	builder.Add(&record.Run{Time: 1, Term: 1}, []byte(recordtest.Messages(recordtest.Batch(0, 1, []byte("kept")))[0].Frame))
	kept := builder.Finish(record.AppendControl(nil, record.KindKept, nil), 3, record.Kept{Next: 40, Messages: 1, First: true, Last: true})
	if err := s.p.Apply(s.place(kept, nil), nil); err != nil || s.log.FirstOffset() == 0 {
		t.Fatalf("the log begins at offset %d: %v", s.log.FirstOffset(), err)
	}
	s.log.Applied(s.log.LastIndex())
	s.log.Checkpointed(s.log.LastIndex())
	if removal := s.log.Reap(); removal == nil || removal.Do() != nil {
		t.Fatal("the replaced segments were not deleted")
	}
	return s
}

// A purge publishes its generation before it drops the image. A poll that has waited for that generation must not get the image.
func TestPollBetweenAPurgeAndTheEndOfItsImage(t *testing.T) {
	s := compactedShelf(t)
	s.p.state.next, s.p.state.generation = 0, 1
	s.p.publish()
	var r PollResult
	defer r.Release()
	if err := s.p.Poll(PollQuery{Strategy: wire.FromFirst(), Count: 5}, &r); err != nil || r.Count != 0 || r.NextOffset != 0 {
		t.Errorf("%d messages, next offset %d: %v", r.Count, r.NextOffset, err)
	}
}

// A poll can load the end from before a purge and the empty image from after it. The log then seems to have lost its beginning.
func TestPollAcrossAPurgeReportsNoCorruption(t *testing.T) {
	s := compactedShelf(t)
	s.p.image.Store(nil)
	q := PollQuery{Strategy: wire.FromFirst(), Count: 5, MaxBytes: MaxPollBytes}
	var r PollResult
	defer r.Release()
	err := s.p.readConsistently(func(state readState) error {
		s.p.state.next, s.p.state.generation = 0, 1 // the steps of applyPurge before the log's views move on
		s.p.publish()
		s.p.setImage(nil)
		return s.p.poll(state, &q, &r)
	})
	if err != nil || r.Count != 0 {
		t.Errorf("%d messages: %v", r.Count, err)
	}
}
