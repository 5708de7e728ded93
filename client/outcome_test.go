package client

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"

	"github.com/whippetmq/whippet/wire"
)

// After an attempt of unknown outcome, a refusal must not tell the caller that nothing has happened.
func TestRefusedRepetitionStaysUnknown(t *testing.T) {
	t.Parallel()
	for _, refusal := range []wire.ErrorCode{wire.ErrTransientNotAccepted, wire.ErrTopicNameNotFound} {
		s := newFake(t, 1)
		c := s.connect(t)
		ctx, giveUp := context.WithCancelCause(within(t, hangLimit))
		var attempts atomic.Int32
		s.on(func(r *fakeRequest) verdict {
			if r.command != wire.CodeDeleteRecords {
				return verdict{}
			}
			switch attempts.Add(1) {
			case 1:
				return verdict{kind: refuse, code: wire.ErrTransientNotCommitted}
			case 3:
				giveUp(errTimeout)
			}
			return verdict{kind: refuse, code: refusal}
		})
		_, err := c.DeleteRecords(ctx, "t", 0, 10)
		if giveUp(nil); !errors.Is(err, ErrOutcomeUnknown) || attempts.Load() < 2 {
			t.Errorf("%v: got %v after %d attempts", refusal, err, attempts.Load())
		}
		for _, final := range []error{ErrUnavailable, ErrNotFound, wire.ErrTransientNotAccepted} {
			if errors.Is(err, final) {
				t.Errorf("%v matches %v", err, final)
			}
		}
	}
}

type unclassifiedCommand struct{ wire.Ping }

func (*unclassifiedCommand) Code() wire.Code { return 9999 }

func TestCommandWithoutAnEffectIsSentOnce(t *testing.T) {
	t.Parallel()
	for _, loss := range []verdict{{kind: hangUp}, {kind: refuse, code: wire.ErrTransientNotCommitted}} {
		s, q := newFake(t, 1), new(unclassifiedCommand)
		c := s.connect(t)
		s.on(func(r *fakeRequest) verdict {
			if r.command != q.Code() {
				return verdict{}
			}
			return loss
		})
		if _, err := c.read(within(t, hangLimit), q, needSession); !errors.Is(err, ErrOutcomeUnknown) || s.counted(q.Code()) != 1 {
			t.Errorf("%+v: got %v after %d attempts", loss, err, s.counted(q.Code()))
		}
	}
}
