package client

import (
	"errors"
	"io"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/wire"
)

// chainedSend submits its successor when it completes, as a lane does.
type chainedSend struct {
	call
	link      *link
	successor *chainedSend
	outcomes  chan<- error
}

func (s *chainedSend) complete(*call) {
	s.outcomes <- s.err
	if s.successor == nil {
		return
	}
	if _, err := s.link.offer(&s.successor.call); err != nil {
		s.outcomes <- err
	}
}

func TestSuccessorOfALateSendIsNotWrittenEither(t *testing.T) {
	t.Parallel()
	virtualtime.Test(t, func(t *testing.T) {
		l, far := pipeLink(t, nil)
		l.pipeline()
		go func() { _, _ = io.Copy(io.Discard, far) }()
		l.mu.Lock()
		l.latency.observe(time.Now(), 3*time.Second)
		l.mu.Unlock()
		outcomes := make(chan error, 2)
		newSend := func(successor *chainedSend) *chainedSend {
			s := &chainedSend{link: l, successor: successor, outcomes: outcomes}
			s.call = call{op: wire.OpSendMessages, to: s, deadline: time.Now().Add(time.Second), maxMargin: time.Minute}
			return s
		}
		if err := l.submit(t.Context(), &newSend(newSend(nil)).call); err != nil {
			t.Fatal(err)
		}
		for i := range 2 {
			select {
			case err := <-outcomes:
				if !errors.Is(err, errNoTime) {
					t.Errorf("send %d: %v", i, err)
				}
			case <-time.After(time.Second):
				t.Fatalf("send %d was written", i)
			}
		}
	})
}

// A refusal shows how long a send waits for its turn, but not how long its commit takes afterwards.
func TestSendNeedsTimeForAWaitAndACommit(t *testing.T) {
	t.Parallel()
	now := time.Now()
	var latency sendLatency
	latency.observe(now, 3*time.Second)
	for left, want := range map[time.Duration]bool{5900 * time.Millisecond: true, 6 * time.Second: false} {
		if got := latency.tooLate(now, &call{deadline: now.Add(left), maxMargin: time.Minute}); got != want {
			t.Errorf("with %v left: too late is %v", left, got)
		}
	}
}
