package client

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/wire"
)

// TestErrorGroups: every code about a name that is taken, or about credentials, matches
// what it means, wherever it stands in the chain.
func TestErrorGroups(t *testing.T) {
	for c := range wire.ErrorCode(20_000) {
		if strings.HasSuffix(c.Name(), "AlreadyExists") != errors.Is(c, ErrAlreadyExists) {
			t.Errorf("%v: ErrAlreadyExists is %v", c, errors.Is(c, ErrAlreadyExists))
		}
	}
	lost := &LinkError{Address: "a:1", Op: "read", Err: net.ErrClosed}
	for _, tt := range []struct {
		err  error
		want error
	}{
		{notAdmitted("SendMessages", wire.ErrTopicNameNotFound), ErrNotFound},
		{&LinkError{Op: "sign in", Err: wire.ErrInvalidCredentials}, ErrUnauthorized},
		{lost, ErrUnavailable},
		{errTimeout, ErrUnavailable},
		{wire.ErrTransientNotAccepted, ErrUnavailable},
		// Whoever sends again after one of the others would send it twice.
		{&OutcomeUnknownError{Cause: lost}, ErrOutcomeUnknown},
		{&OutcomeUnknownError{Cause: wire.ErrTopicIdNotFound}, ErrOutcomeUnknown},
	} {
		for _, e := range []error{ErrNotFound, ErrAlreadyExists, ErrUnauthorized, ErrUnavailable, ErrOutcomeUnknown} {
			if errors.Is(tt.err, e) != (e == tt.want) {
				t.Errorf("%v: is %v: %v", tt.err, e, errors.Is(tt.err, e))
			}
		}
	}
}

// nobody is a dialer that reaches no server.
type failingDialer struct{}

func (failingDialer) Dial(context.Context, string) (net.Conn, error) {
	return nil, errors.New("no route to host")
}

// TestConnectEnds: a server that cannot be reached ends the first Connect, also without a
// deadline, and the error says where it was looked for.
func TestConnectEnds(t *testing.T) {
	t.Parallel()
	virtualtime.Test(t, func(t *testing.T) {
		start := time.Now()
		_, err := Connect(context.Background(), "iggy://a:b@10.1.2.3:8090", WithDialer(failingDialer{}))
		if !errors.Is(err, ErrUnavailable) || !strings.Contains(err.Error(), "10.1.2.3:8090") || !strings.Contains(err.Error(), "no route") {
			t.Errorf("got %v", err)
		}
		if took := time.Since(start); took > 11*time.Second {
			t.Errorf("it took %v", took)
		}
	})
}

// TestConsumerBacksOff: an error that passes is handed out less and less often.
func TestConsumerBacksOff(t *testing.T) {
	t.Parallel()
	minute := func(t *testing.T, c *Client, want error) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		errs, last, longest := 0, time.Now(), time.Duration(0)
		for _, err := range c.Consumer(stream, topic, "").Messages(ctx) {
			if !errors.Is(err, want) {
				t.Fatal(err)
			}
			errs, longest, last = errs+1, max(longest, time.Since(last)), time.Now()
		}
		if errs < 10 || errs > 30 || longest < 3*time.Second || longest > 7*time.Second {
			t.Errorf("%d errors in a minute, %v between two", errs, longest)
		}
	}
	t.Run("no server", func(t *testing.T) {
		virtualtime.Test(t, func(t *testing.T) {
			c, err := New(Options{Dialer: failingDialer{}, Reconnect: Reconnect{Disabled: true}})
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = c.Close() }()
			if err := c.Connect(t.Context()); !errors.Is(err, ErrUnavailable) {
				t.Fatal(err)
			}
			minute(t, c, ErrUnavailable)
		})
	})
	t.Run("a partition that cannot be read", func(t *testing.T) {
		bubble(t, 1, 1, func(t *testing.T, s *fakeCluster) {
			c, w := s.connect(0)
			defer s.close(c, w)
			s.on(func(r *clusterRequest) verdict {
				if r.command == wire.CodePollMessages || r.command == wire.CodePollMessagesOnPrimary {
					return verdict{kind: refuse, code: wire.ErrCannotReadFile}
				}
				return verdict{}
			})
			minute(t, c, wire.ErrCannotReadFile)
		})
	})
}

// TestFlushTells: what was enqueued without a callback is not lost without a word.
func TestFlushTells(t *testing.T) {
	t.Parallel()
	s := newFake(t, 1)
	c := s.connect(t)
	ctx := within(t, hangLimit)
	s.on(func(r *fakeRequest) verdict {
		if r.Operation == wire.OpSendMessages && r.n == 0 {
			return verdict{kind: refuse, code: wire.ErrCannotAppendMessage}
		}
		return verdict{}
	})
	p := c.Producer(stream, topic)
	for i, want := range []error{wire.ErrCannotAppendMessage, nil} {
		if err := p.Enqueue(ctx, text("x"), nil); err != nil {
			t.Fatal(err)
		}
		if err := p.Flush(ctx); !errors.Is(err, want) {
			t.Errorf("flush %d: got %v, want %v", i, err, want)
		}
	}
}

// TestNames: a name is taken as it is; a number has to be said, and nothing is no number.
func TestNames(t *testing.T) {
	for name, want := range map[string]wire.Identifier{"orders": wire.Name("orders"), "7": wire.Name("7"), ID(7): wire.ID(7),
		ID(0): wire.ID(0)} {
		if got := ident(name); got != want {
			t.Errorf("%q: %v, want %v", name, got, want)
		}
	}
	var id wire.Identifier
	if _, err := id.Decode(ident("").Append(nil)); err == nil {
		t.Errorf("no name is %v to a server", id)
	}
}

func TestUnknownOutcomeDoesNotSayNotApplied(t *testing.T) {
	err := &OutcomeUnknownError{Cause: joinCause(errTimeout, wire.ErrTransientNotAccepted)}
	if text := err.Error(); strings.Contains(text, "not applied") || !strings.Contains(text, "code 58") {
		t.Error(text)
	}
}
