package client

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/whippetmq/whippet/wire"
)

// diskFull leaves the outcome of a retry unknown, with fewer requests than status 57.
var diskFull = verdict{kind: refuse, code: wire.ErrCannotAppendMessage}

// answerSends has every send answered in one way.
func answerSends(s *fakeCluster, v verdict) { answerWrites(s, v, verdict{}) }

func answerWrites(s *fakeCluster, send, commit verdict) {
	answers := map[wire.Code]verdict{wire.CodeSendMessages: send, wire.CodeStoreConsumerOffset: commit}
	s.on(func(r *clusterRequest) verdict { return answers[r.command] })
}

// sends wants a message to end with an error, or without.
func sends(t *testing.T, p *Producer, payload string, want error) {
	t.Helper()
	if _, err := p.Send(context.Background(), text(payload)); !errors.Is(err, want) {
		t.Errorf("%s: got %v, want %v", payload, err, want)
	}
}

// resolves wants Resolve to end with an error, or without.
func resolves(t *testing.T, p *Producer, want error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if err := p.Resolve(ctx); !errors.Is(err, want) {
		t.Errorf("resolve: got %v, want %v", err, want)
	}
}

func wantLog(t *testing.T, s *fakeCluster, part int, want ...string) {
	t.Helper()
	if got := s.payloads(part); !slices.Equal(got, want) {
		t.Errorf("log %v, want %v", got, want)
	}
}

// TestResolveOfTwo: two producers of a client have each a write of unknown outcome in
// one partition. Whoever asks first finds out about its own, and everybody is told
// once.
func TestResolveOfTwo(t *testing.T) {
	t.Parallel()
	for _, first := range []int{0, 1} {
		bubble(t, 1, 1, func(t *testing.T, s *fakeCluster) {
			c, w := s.connect(0)
			defer s.close(c, w)
			answerSends(s, verdict{kind: ignore})
			var list []*Producer
			var told [2]int
			var senders sync.WaitGroup
			names := []string{"a", "b"}
			for i, name := range names {
				p := c.Producer(stream, topic, WithBatchMessages(2), WithLinger(time.Hour), WithDeliveryTimeout(time.Second))
				list = append(list, p)
				if err := p.Enqueue(context.Background(), text(name), func(_ Confirmation, err error) {
					if told[i]++; !errors.Is(err, ErrOutcomeUnknown) {
						t.Errorf("%s: %v", name, err)
					}
				}); err != nil {
					t.Fatal(err)
				}
				senders.Go(func() { sends(t, p, name, ErrOutcomeUnknown) })
				synctest.Wait()
			}
			answerSends(s, verdict{kind: refuse, code: wire.ErrTransientNotCommitted})
			s.cut(0)
			senders.Wait()
			synctest.Wait()
			s.on(nil)
			resolves(t, list[first], nil)
			resolves(t, list[1-first], nil)
			wantLog(t, s, 0, "a", "a", "b", "b") // the lane retries both, whoever asks
			synctest.Wait()                      // the callbacks have returned
			for i, p := range list {
				if used := p.budget.used.Load(); told[i] != 1 || used != 0 {
					t.Errorf("producer %d: told %d times, %d bytes are taken", i, told[i], used)
				}
			}
		})
	}
}

// TestOthersDoNotDecide: what another producer does about its writes is no decision
// about mine.
func TestOthersDoNotDecide(t *testing.T) {
	t.Parallel()
	for how, decide := range map[string]func(*Producer) error{
		"close":   func(p *Producer) error { return p.Close(context.Background()) },
		"abandon": func(p *Producer) error { p.Abandon(); return nil },
		"resolve": func(p *Producer) error { return p.Resolve(context.Background()) },
	} {
		t.Run(how, func(t *testing.T) {
			bubble(t, 1, 1, func(t *testing.T, s *fakeCluster) {
				c, w := s.connect(0)
				defer s.close(c, w)
				mine, other := c.Producer(stream, topic), c.Producer(stream, topic)
				sends(t, other, "first", nil)
				answerSends(s, verdict{kind: refuse, code: wire.ErrTransientNotCommitted})
				sends(t, mine, "second", ErrOutcomeUnknown)
				if err := decide(other); err != nil {
					t.Error(err)
				}
				resolves(t, mine, ErrOutcomeUnknown)
				s.on(nil)
				resolves(t, mine, nil)
				sends(t, mine, "fourth", nil)
				wantLog(t, s, 0, "first", "second", "fourth")
			})
		})
	}
}

// TestResolveUnanswered: a server that hangs has not applied what it was sent. Resolve
// waits for its answer, whoever gave up before.
func TestResolveUnanswered(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name             string
		patience, linger time.Duration
	}{
		{"the delivery timeout is over", time.Hour, 0},
		{"the caller has gone", time.Second, 0},
		{"the caller has gone before it was sent", time.Second, time.Hour},
	} {
		t.Run(tt.name, func(t *testing.T) {
			bubble(t, 1, 1, func(t *testing.T, s *fakeCluster) {
				c, w := s.connect(0)
				defer s.close(c, w)
				p := c.Producer(stream, topic, WithDeliveryTimeout(5*time.Second), WithLinger(tt.linger))
				if err := p.Enqueue(context.Background(), text("first"), nil); err != nil {
					t.Fatal(err)
				}
				if err := p.Flush(context.Background()); err != nil {
					t.Fatal(err)
				}
				resume := s.hang(0)
				ctx, cancel := context.WithTimeout(context.Background(), tt.patience)
				defer cancel()
				if _, err := p.Send(ctx, text("second")); !errors.Is(err, ErrOutcomeUnknown) {
					t.Errorf("got %v", err)
				}
				short, cancel := context.WithTimeout(context.Background(), time.Second)
				defer cancel()
				if err := p.Resolve(short); !errors.Is(err, context.DeadlineExceeded) || !errors.Is(err, ErrOutcomeUnknown) {
					t.Errorf("resolve: %v", err)
				}
				time.AfterFunc(time.Second, resume)
				resolves(t, p, nil)
				wantLog(t, s, 0, "first", "second")
			})
		})
	}
}

// TestUnknownIsUndecided: however it comes that nobody knows the outcome of a write,
// nothing is sent behind it until a retry has found out, and Resolve does not say that
// it was applied when it was not.
func TestUnknownIsUndecided(t *testing.T) {
	t.Parallel()
	refused := func(code wire.ErrorCode) verdict { return verdict{kind: refuse, code: code} }
	for _, tt := range []struct {
		name     string
		released bool      // the server cannot prove that it remembers
		script   []verdict // of the sends, beginning with the second
		late     bool      // the answer comes after the deadline
		resolve  error     // what Resolve says
		log      []string  // after it
	}{
		{name: "57 until the deadline", script: slices.Repeat([]verdict{refused(wire.ErrTransientNotCommitted)}, 200),
			log: []string{"first", "second"}},
		{name: "the resend is refused", script: []verdict{{kind: cutReply}, refused(wire.ErrUnauthorized)}, log: []string{"first", "second"}},
		{name: "a refusal comes late", script: []verdict{refused(wire.ErrTransientNotAccepted)}, late: true, log: []string{"first", "second"}},
		{name: "an error comes late", script: []verdict{refused(wire.ErrCannotAppendMessage)}, late: true, log: []string{"first", "second"}},
		{name: "the connection is lost late", script: []verdict{{kind: hangUp}}, late: true, log: []string{"first", "second"}},
		{name: "it cannot be sent again", released: true, script: []verdict{{kind: hangUp}}, resolve: ErrOutcomeUnknown, log: []string{"first"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			bubble(t, 1, 1, func(t *testing.T, s *fakeCluster) {
				s.whippet = !tt.released
				c, w := s.connect(0)
				defer s.close(c, w)
				p := c.Producer(stream, topic, WithDeliveryTimeout(5*time.Second))
				sends(t, p, "first", nil)
				n := 0
				s.on(func(r *clusterRequest) (v verdict) {
					if r.command == wire.CodeSendMessages && n < len(tt.script) {
						v = tt.script[n]
						n++
					}
					return v
				})
				if tt.late {
					time.AfterFunc(6*time.Second, s.hang(0))
				}
				sends(t, p, "second", ErrOutcomeUnknown)
				time.Sleep(2 * time.Second)
				s.on(nil)
				if tt.resolve == nil {
					sends(t, p, "third", nil)
					tt.log = append(tt.log, "third")
				} else {
					sends(t, p, "third", ErrBlocked)
				}
				resolves(t, p, tt.resolve)
				wantLog(t, s, 0, tt.log...)
				p.Abandon()
				sends(t, p, "fourth", nil)
				wantLog(t, s, 0, append(tt.log, "fourth")...)
			})
		})
	}
}

// A partition forgets a client after 10 minutes, and would store its retry again. Retries in between do not renew that time.
func TestOldWriteIsNotRetried(t *testing.T) {
	t.Parallel()
	bubble(t, 1, 1, func(t *testing.T, s *fakeCluster) {
		c, w := s.connect(0)
		defer s.close(c, w)
		p := c.Producer(stream, topic, WithDeliveryTimeout(time.Second))
		unknown := verdict{kind: refuse, code: wire.ErrTransientNotCommitted}
		answerSends(s, unknown)
		sends(t, p, "recent", ErrOutcomeUnknown)
		answerSends(s, diskFull)
		time.Sleep(7 * time.Minute)
		s.on(nil)
		resolves(t, p, nil)

		answerSends(s, unknown)
		sends(t, p, "old", ErrOutcomeUnknown)
		answerSends(s, diskFull)
		time.Sleep(5 * time.Minute)
		if err := p.Resolve(t.Context()); !errors.Is(err, ErrOutcomeUnknown) {
			t.Errorf("resolve: %v", err)
		}
		time.Sleep(5 * time.Minute)
		s.on(nil)
		resolves(t, p, ErrOutcomeUnknown)
		sends(t, p, "blocked", ErrBlocked)
		p.Abandon()
		sends(t, p, "next", nil)
		wantLog(t, s, 0, "recent", "next")
	})
}

// TestAppliedLate: a late answer that says that the write was applied decides too.
func TestAppliedLate(t *testing.T) {
	t.Parallel()
	bubble(t, 1, 1, func(t *testing.T, s *fakeCluster) {
		c, w := s.connect(0)
		defer s.close(c, w)
		p := c.Producer(stream, topic, WithDeliveryTimeout(5*time.Second))
		sends(t, p, "first", nil)
		time.AfterFunc(6*time.Second, s.hang(0))
		sends(t, p, "second", ErrOutcomeUnknown)
		sends(t, p, "third", nil)
		resolves(t, p, nil)
		wantLog(t, s, 0, "first", "second", "third")
	})
}

// TestUnknownWithoutLink: the client has given up to connect. What is undecided is
// there when it connects again.
func TestUnknownWithoutLink(t *testing.T) {
	t.Parallel()
	bubble(t, 1, 1, func(t *testing.T, s *fakeCluster) {
		c, w := s.connect(0, WithReconnect(Reconnect{Disabled: true}))
		defer s.close(c, w)
		p := c.Producer(stream, topic)
		sends(t, p, "first", nil)
		answerSends(s, verdict{kind: hangUp})
		sends(t, p, "second", ErrOutcomeUnknown)
		s.on(nil)
		resolves(t, p, ErrOutcomeUnknown)
		if err := c.Connect(context.Background()); err != nil {
			t.Fatal(err)
		}
		sends(t, p, "third", nil)
		resolves(t, p, nil)
		wantLog(t, s, 0, "first", "second", "third")
	})
}

// TestGivenUpInFlight: a write that its producer gives up while it is unanswered is not
// sent again, and nobody waits for a decision about it.
func TestGivenUpInFlight(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name    string
		giveUp  func(*Producer)
		resolve error // what Resolve says then
	}{
		{"abandon", (*Producer).Abandon, nil},
		{"close", func(p *Producer) { _ = p.Close(context.Background()) }, ErrClosed},
	} {
		t.Run(tt.name, func(t *testing.T) {
			bubble(t, 1, 1, func(t *testing.T, s *fakeCluster) {
				c, w := s.connect(0)
				defer s.close(c, w)
				p := c.Producer(stream, topic, WithDeliveryTimeout(5*time.Second))
				sends(t, p, "first", nil)
				resume := s.hang(0)
				sends(t, p, "second", ErrOutcomeUnknown)
				tt.giveUp(p)
				resolves(t, p, tt.resolve)
				n := 0
				s.on(func(r *clusterRequest) (v verdict) {
					if r.command == wire.CodeSendMessages && n == 0 {
						n++
						v = verdict{kind: refuse, code: wire.ErrTransientNotCommitted}
					}
					return v
				})
				resume()
				sendTo(t, c, 0, "third")
				wantLog(t, s, 0, "first", "third")
			})
		})
	}
}

// TestResolveElsewhere: the primary died with the answers, and nobody led until the
// deadline. The new one is asked under the identity that the writes have.
func TestResolveElsewhere(t *testing.T) {
	t.Parallel()
	bubble(t, 3, 1, func(t *testing.T, s *fakeCluster) {
		s.move(0, 1)
		c, w := s.connect(0)
		defer s.close(c, w)
		cfg := []ProducerOption{WithDeliveryTimeout(5 * time.Second)}
		p, other := c.Producer(stream, topic, cfg...), c.Producer(stream, topic, cfg...)
		sends(t, p, "first", nil)
		answerSends(s, verdict{kind: swallow})
		var senders sync.WaitGroup
		senders.Go(func() { sends(t, p, "second", ErrOutcomeUnknown) })
		synctest.Wait()
		senders.Go(func() { sends(t, other, "third", ErrOutcomeUnknown) })
		synctest.Wait()
		s.move(0, -1)
		s.kill(1)
		senders.Wait()
		s.on(nil)
		s.move(0, 2)
		sends(t, p, "fourth", nil)
		resolves(t, p, nil)
		resolves(t, other, nil)
		sends(t, p, "fifth", nil)
		wantLog(t, s, 0, "first", "second", "third", "fourth", "fifth")
	})
}

// TestResolveRecreated: the topic was made anew before somebody asks. What was written
// to the old one does not get into the new one.
func TestResolveRecreated(t *testing.T) {
	t.Parallel()
	bubble(t, 3, 1, func(t *testing.T, s *fakeCluster) {
		c, w := s.connect(0)
		defer s.close(c, w)
		p := c.Producer(stream, topic, WithDeliveryTimeout(5*time.Second))
		sends(t, p, "first", nil)
		s.on(func(r *clusterRequest) verdict {
			switch r.command {
			case wire.CodeSendMessages:
				return verdict{kind: refuse, code: wire.ErrTransientNotCommitted}
			case wire.CodeGetPollRouting: // so the barrier stays, and it is not sent again
				return verdict{kind: refuse, code: wire.ErrTransientNotAccepted}
			}
			return verdict{}
		})
		sends(t, p, "second", ErrOutcomeUnknown)
		s.set(func() { s.script = nil; s.commit++; s.makeTopic(s.commit) })
		resolves(t, p, ErrOutcomeUnknown)
		wantLog(t, s, 0)
	})
}

// TestResolveSlow: a server that is asked again gets the time that the caller has.
func TestResolveSlow(t *testing.T) {
	t.Parallel()
	bubble(t, 1, 1, func(t *testing.T, s *fakeCluster) {
		s.whippet = false // one request at a time, and no other connection will do
		c, w := s.connect(0)
		defer s.close(c, w)
		p := c.Producer(stream, topic, WithDeliveryTimeout(time.Second))
		answerSends(s, verdict{kind: refuse, code: wire.ErrTransientNotCommitted})
		sends(t, p, "first", ErrOutcomeUnknown)
		answer := make(chan struct{})
		time.AfterFunc(20*time.Second, func() { close(answer) })
		answerSends(s, verdict{kind: after, wait: answer})
		resolves(t, p, nil)
		wantLog(t, s, 0, "first")
	})
}

// TestResolvePartitions: a partition about which nobody can find out does not keep
// another one waiting.
func TestResolvePartitions(t *testing.T) {
	t.Parallel()
	bubble(t, 1, 2, func(t *testing.T, s *fakeCluster) {
		c, w := s.connect(0)
		defer s.close(c, w)
		p := c.Producer(stream, topic, WithPartitioner(BalancedPartitioner()), WithBatchMessages(1), WithDeliveryTimeout(time.Second))
		answerSends(s, verdict{kind: refuse, code: wire.ErrTransientNotCommitted})
		sends(t, p, "a", ErrOutcomeUnknown)
		sends(t, p, "b", ErrOutcomeUnknown)
		s.on(func(r *clusterRequest) verdict {
			if r.command == wire.CodeSendMessages && r.part == 0 {
				return diskFull
			}
			return verdict{}
		})
		resolves(t, p, ErrOutcomeUnknown)
		wantLog(t, s, 0)
		wantLog(t, s, 1, "b")
		time.Sleep(resendWindow)
		sends(t, p, "c", ErrBlocked)
		sends(t, p, "d", nil)
	})
}

// TestResolveAtOnce: everybody who asks gets an answer, and nobody before it is known.
func TestResolveAtOnce(t *testing.T) {
	t.Parallel()
	bubble(t, 1, 1, func(t *testing.T, s *fakeCluster) {
		c, w := s.connect(0)
		defer s.close(c, w)
		p := c.Producer(stream, topic, WithDeliveryTimeout(time.Second))
		answerSends(s, verdict{kind: refuse, code: wire.ErrTransientNotCommitted})
		sends(t, p, "first", ErrOutcomeUnknown)
		var all sync.WaitGroup
		for range 5 {
			all.Go(func() {
				resolves(t, p, nil)
				wantLog(t, s, 0, "first")
			})
		}
		synctest.Wait()
		s.on(nil)
		all.Wait()
	})
}

// TestResolveContinue: who goes on without a decision has nothing to ask about, and
// does not learn that all is well.
func TestResolveContinue(t *testing.T) {
	t.Parallel()
	bubble(t, 1, 1, func(t *testing.T, s *fakeCluster) {
		c, w := s.connect(0)
		defer s.close(c, w)
		p := c.Producer(stream, topic, ContinueOnUnknown(), WithDeliveryTimeout(time.Second))
		answerSends(s, verdict{kind: refuse, code: wire.ErrTransientNotCommitted})
		sends(t, p, "first", ErrOutcomeUnknown)
		s.on(nil)
		sends(t, p, "second", nil)
		resolves(t, p, errNotRemembered)
		wantLog(t, s, 0, "second")
	})
}

// A message that is reported with ErrOutcomeUnknown may end without having been written. Its lane then forgets it.
func TestResolveReportsWhatWasNeverWritten(t *testing.T) {
	t.Parallel()
	for name, doubt := range map[string]func(*fakeCluster, *Producer) error{
		"send": func(s *fakeCluster, p *Producer) error {
			answerSends(s, verdict{kind: refuse, code: wire.ErrTransientNotAccepted})
			ctx, cancel := context.WithTimeout(context.Background(), time.Second)
			defer cancel()
			_, err := p.Send(ctx, text("lost"))
			time.Sleep(time.Minute) // beyond the delivery timeout
			return err
		},
		"flush": func(s *fakeCluster, p *Producer) error {
			answerSends(s, verdict{kind: execAs, code: wire.ErrTransientNotCommitted})
			for _, payload := range []string{"written", "lost"} {
				if err := p.Enqueue(context.Background(), text(payload), nil); err != nil {
					return err
				}
				time.Sleep(time.Second) // one batch each
			}
			return p.Flush(context.Background())
		},
	} {
		bubble(t, 1, 1, func(t *testing.T, s *fakeCluster) {
			c, w := s.connect(0)
			defer s.close(c, w)
			p := c.Producer(stream, topic)
			if err := doubt(s, p); !errors.Is(err, ErrOutcomeUnknown) {
				t.Fatalf("%s: got %v", name, err)
			}
			s.on(nil)
			resolves(t, p, ErrNotAdmitted)
			resolves(t, p, nil)
			if log := s.payloads(0); slices.Contains(log, "lost") {
				t.Errorf("%s: the log has %v", name, log)
			}
		})
	}
}
