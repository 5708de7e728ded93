package client

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/whippetmq/whippet/wire"
)

func logTo(b *bytes.Buffer) Option { return WithLogger(slog.New(slog.NewTextHandler(b, nil))) }

// outage kills the primary of partition 0 after it has stored a send, and restarts it later.
func outage(t *testing.T, s *fakeCluster, p *Producer, length time.Duration) {
	sends(t, p, "first", nil)
	answerSends(s, verdict{kind: swallow})
	time.AfterFunc(100*time.Millisecond, func() { s.kill(0) })
	sends(t, p, "unknown", ErrOutcomeUnknown)
	sends(t, p, "refused", ErrNotAdmitted)
	time.Sleep(length - 2*DefaultRequestTimeout)
	s.on(nil)
	s.restart(0)
}

func TestProducerResumesWithinTheResendWindow(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{1, 3} {
		bubble(t, nodes, 1, func(t *testing.T, s *fakeCluster) {
			c, w := s.connect(nodes - 1)
			defer s.close(c, w)
			p := c.Producer(stream, topic)
			outage(t, s, p, resendWindow-10*time.Second)
			time.Sleep(time.Minute) // the retry does not wait for another send
			sends(t, p, "next", nil)
			resolves(t, p, nil)
			wantLog(t, s, 0, "first", "unknown", "next")
		})
	}
}

func TestBlockedPartitionNamesTheRemedy(t *testing.T) {
	t.Parallel()
	bubble(t, 1, 1, func(t *testing.T, s *fakeCluster) {
		var log bytes.Buffer
		c, w := s.connect(0, logTo(&log))
		p := c.Producer(stream, topic, WithMaxBufferedBytes(1))
		outage(t, s, p, resendWindow+time.Minute)
		blocked := func(what string, err, own error) {
			if !errors.Is(err, ErrBlocked) || !errors.Is(err, own) || !strings.Contains(err.Error(), "Abandon") {
				t.Errorf("%s: %v", what, err)
			}
		}
		short := func() context.Context { return within(t, 3*time.Second) }
		_, err := p.Send(short(), text("waits"))
		blocked("Send with a deadline", err, ErrOutcomeUnknown)
		blocked("Enqueue into a full buffer", p.Enqueue(short(), text("x"), nil), ErrNotAdmitted)
		blocked("Flush", p.Flush(short()), context.DeadlineExceeded)
		_, err = c.Send(short(), stream, topic, wire.PartitionID(0), text("x"))
		blocked("Client.Send", err, ErrNotAdmitted)
		_, err = c.Producer(stream, topic).Send(t.Context(), text("x"))
		blocked("another producer", err, ErrNotAdmitted)
		blocked("Resolve", p.Resolve(short()), ErrOutcomeUnknown)
		p.Abandon()
		sends(t, p, "next", nil)
		wantLog(t, s, 0, "first", "unknown", "next")
		if s.close(c, w); strings.Count(log.String(), "are blocked") != 1 || !strings.Contains(log.String(), "call Abandon") {
			t.Errorf("log:\n%s", &log)
		}
	})
}

func TestRetryThatFailsIsReported(t *testing.T) {
	t.Parallel()
	bubble(t, 1, 1, func(t *testing.T, s *fakeCluster) {
		var log bytes.Buffer
		c, w := s.connect(0, logTo(&log))
		p := c.Producer(stream, topic, WithDeliveryTimeout(5*time.Second))
		sends(t, p, "first", nil)
		answerSends(s, diskFull)
		time.AfterFunc(6*time.Second, s.hang(0))
		sends(t, p, "unknown", ErrOutcomeUnknown)
		sends(t, p, "refused", wire.ErrCannotAppendMessage)
		s.on(nil)
		sends(t, p, "next", nil)
		resolves(t, p, wire.ErrCannotAppendMessage)
		wantLog(t, s, 0, "first", "next")
		if s.close(c, w); strings.Count(log.String(), "was not written") != 1 {
			t.Errorf("log:\n%s", &log)
		}
	})
}

// A full disk says nothing about the original of a retry.
func TestRetryOutlastsAFullDisk(t *testing.T) {
	t.Parallel()
	bubble(t, 1, 1, func(t *testing.T, s *fakeCluster) {
		c, w := s.connect(0)
		defer s.close(c, w)
		p := c.Producer(stream, topic, WithDeliveryTimeout(5*time.Second))
		answerSends(s, verdict{kind: refuse, code: wire.ErrTransientNotCommitted})
		sends(t, p, "unknown", ErrOutcomeUnknown)
		answerSends(s, diskFull)
		synctest.Wait()
		before := s.counted(wire.CodeSendMessages)
		time.Sleep(time.Minute)
		if n := s.counted(wire.CodeSendMessages) - before; n > 61 {
			t.Errorf("%d retries in a minute", n)
		}
		s.on(nil)
		sends(t, p, "next", nil)
		wantLog(t, s, 0, "unknown", "next")
	})
}

func TestTimeoutAfterAnEndedSessionIsTransient(t *testing.T) {
	if lasting(joinCause(errTimeout, wire.ErrUnauthenticated)) || !lasting(joinCause(errTimeout, wire.ErrInvalidCredentials)) {
		t.Error("only a rejected login makes a timeout fatal")
	}
}

func TestFailureAfterSendHasReturnedIsReported(t *testing.T) {
	t.Parallel()
	for name, report := range map[string]func(*Producer, context.Context) error{
		"Flush": (*Producer).Flush, "Close": (*Producer).Close, "Resolve": (*Producer).Resolve,
		"Shutdown": func(p *Producer, ctx context.Context) error { return p.c.Shutdown(ctx) },
	} {
		bubble(t, 1, 1, func(t *testing.T, s *fakeCluster) {
			var log bytes.Buffer
			c, w := s.connect(0, logTo(&log))
			p := c.Producer(stream, topic)
			sends(t, p, "first", nil)
			s.kill(0)
			synctest.Wait()
			if _, err := p.Send(within(t, time.Second), text("lost")); !errors.Is(err, ErrOutcomeUnknown) {
				t.Errorf("Send: %v", err)
			}
			time.Sleep(time.Minute)
			if err := report(p, t.Context()); !errors.Is(err, ErrNotAdmitted) {
				t.Errorf("%s: %v", name, err)
			}
			if err := p.Flush(t.Context()); err != nil {
				t.Errorf("reported again after %s: %v", name, err)
			}
			if s.close(c, w); strings.Count(log.String(), "was not written") != 1 {
				t.Errorf("log:\n%s", &log)
			}
		})
	}
}

func TestAnyProducerOfTheTopicUnblocksIt(t *testing.T) {
	t.Parallel()
	bubble(t, 1, 1, func(t *testing.T, s *fakeCluster) {
		c, w := s.connect(0)
		defer s.close(c, w)
		owner := c.Producer(stream, topic)
		outage(t, s, owner, resendWindow+time.Minute)
		c.Producer(stream, "another").Unblock()
		c.Producer(stream, topic).Abandon()
		sends(t, c.Producer(stream, topic), "blocked", ErrBlocked)
		c.Producer(stream, topic).Unblock()
		sends(t, c.Producer(stream, topic), "next", nil)
		resolves(t, owner, ErrOutcomeUnknown)
		wantLog(t, s, 0, "first", "unknown", "next")
	})
}

// denied ends a commit and keeps its connection.
var denied = verdict{kind: refuse, code: wire.ErrUnauthorized}

func TestCommitsReachAServerThatCannotDecideASend(t *testing.T) {
	t.Parallel()
	bubble(t, 1, 1, func(t *testing.T, s *fakeCluster) {
		c, w := s.connect(0)
		defer s.close(c, w)
		p := c.Producer(stream, topic)
		answerWrites(s, verdict{kind: refuse, code: wire.ErrTransientNotCommitted}, denied)
		sends(t, p, "unknown", ErrOutcomeUnknown)
		synctest.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		err := c.StoreConsumerOffset(ctx, wire.SingleConsumer(wire.Name("reader")), stream, topic, 0, 0)
		if !errors.Is(err, wire.ErrUnauthorized) {
			t.Errorf("got %v, want the server's answer", err)
		}
		s.on(nil)
		resolves(t, p, nil)
	})
}

func TestRetryRoundDoesNotWaitForItself(t *testing.T) {
	t.Parallel()
	bubble(t, 1, 1, func(t *testing.T, s *fakeCluster) {
		c, w := s.connect(0)
		defer s.close(c, w)
		p := c.Producer(stream, topic, WithDeliveryTimeout(5*time.Second))
		sends(t, p, "first", nil)
		answerWrites(s, verdict{kind: ignore}, verdict{kind: ignore})
		var writes sync.WaitGroup
		writes.Go(func() {
			_ = c.StoreConsumerOffset(t.Context(), wire.SingleConsumer(wire.Name("reader")), stream, topic, 0, 0)
		})
		writes.Go(func() { sends(t, p, "unknown", ErrOutcomeUnknown) })
		synctest.Wait()
		s.kill(0)
		busy := verdict{kind: refuse, code: wire.ErrTransientNotAccepted}
		answerWrites(s, busy, busy)
		s.restart(0)
		time.Sleep(7 * time.Second) // only the send's deadline passes
		answerWrites(s, verdict{}, denied)
		time.Sleep(2 * time.Second) // far less than the round; a Resolve would wake the lane
		wantLog(t, s, 0, "first", "unknown")
		writes.Wait()
	})
}
