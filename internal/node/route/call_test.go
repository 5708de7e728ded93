package route

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"reflect"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/replica/transport"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/wire"
)

const testCode wire.Code = 9900

// loopback has one router play all nodes. Its store is that of a standalone node, which leads the metadata.
type loopback struct {
	fakePeers

	r       *Router
	lose    int                    // so many replies
	inspect func(*cluster.Request) // may change the request
}

func (*loopback) Others() []uint64 { return []uint64{2, 5} }

func (l *loopback) Call(to uint64, req *cluster.Request, done func(*cluster.Reply, error)) {
	done(l.Ask(context.Background(), to, req))
}

func (l *loopback) Ask(ctx context.Context, _ uint64, req *cluster.Request) (*cluster.Reply, error) {
	sent, replies := *req, make(chan *cluster.Reply, 1)
	if deadline, ok := ctx.Deadline(); ok {
		sent.Wait = time.Until(deadline)
	}
	if l.inspect != nil {
		l.inspect(&sent)
	}
	l.r.Serve(1, &sent, func(reply *cluster.Reply) { replies <- reply })
	reply := <-replies
	if l.lose--; l.lose >= 0 {
		return nil, transport.ErrLinkLost
	}
	return reply, nil
}

// withLoopback runs a test in virtual time, with a deadline of one minute.
func withLoopback(t *testing.T, test func(ctx context.Context, t *testing.T, l *loopback)) {
	virtualtime.Test(t, func(t *testing.T) {
		fs, clk, machine := vfs.NewMem(1), clock.System(nil), metadata.New(metadata.Config{})
		host, err := replica.Open(t.Context(), replica.Config{FS: fs, Dir: "/n", NodeID: 1, Clock: clk, Shards: 1, BallastBytes: -1})
		if err != nil {
			t.Fatal(err)
		}
		defer host.Close(t.Context())
		meta, err := host.StartGroup(t.Context(), replica.GroupConfig{ID: group.Metadata, Dir: "/n/m", Voters: []uint64{1}, Machine: machine})
		if err != nil || meta.WaitReady(t.Context()) != nil {
			t.Fatal("the metadata group has not started:", err)
		}
		l, accounts := new(loopback), memory.New(memory.Unlimited, 1, 0)
		s := store.New(store.Config{
			Host: host, Metadata: machine, MetadataGroup: meta, Peers: cluster.Standalone("n"), Memory: accounts, FS: fs, Dir: "/n", Clock: clk,
			Logger: slog.New(slog.DiscardHandler),
		})
		s.Start()
		defer s.Close()
		l.r = New(Config{Store: s, Peers: l, Memory: accounts, Clock: clk})
		defer l.r.Close()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		test(ctx, t, l)
	})
}

// callLedBy is [MetadataCall.Call] on a node that takes leader for the leader.
func callLedBy[In, Out any](ctx context.Context, c *MetadataCall[In, Out], r *Router, leader uint64, in In) (Out, error) {
	return (*Declaration[In, Out])(c).onLeader(ctx, r, new(ledBy(leader, 1)), in)
}

func TestCallHasTheSameResultOnEveryNode(t *testing.T) {
	const unknown, busy = wire.ErrTransientNotCommitted, wire.ErrTransientNotAccepted
	refusal := &wire.Refusal{Code: wire.ErrInvalidOffset, Reason: "too high"}
	for name, tt := range map[string]struct {
		effect  command.Effect
		results []error // of the attempts; the last one repeats
		want    error
	}{
		"success":          {results: []error{nil}},
		"status":           {results: []error{wire.ErrInvalidOffset, nil}, want: wire.ErrInvalidOffset},
		"reason":           {results: []error{refusal, nil}, want: refusal},
		"not admitted":     {results: []error{busy, nil}},
		"never admitted":   {results: []error{&wire.Refusal{Code: busy, Reason: "as long as a leader hint"}}, want: busy},
		"no effect":        {results: []error{unknown, nil}, want: unknown},
		"idempotent":       {effect: command.Idempotent, results: []error{unknown, nil}},
		"idempotent, late": {effect: command.Idempotent, results: []error{unknown, busy}, want: unknown},
		"read, late":       {effect: command.Read, results: []error{unknown}, want: busy},
	} {
		for format, codec := range map[string]Codec[uint32]{"JSON": nil, "binary": Fixed[uint32]} {
			t.Run(name+"/"+format, func(t *testing.T) {
				withLoopback(t, func(ctx context.Context, t *testing.T, l *loopback) {
					c, runs := &MetadataCall[uint32, uint32]{Code: testCode, Effect: tt.effect, Request: codec, Reply: codec}, 0
					c.Handle(l.r, func(_ context.Context, n uint32) (uint32, error) {
						runs++
						return n + 1, tt.results[min(runs, len(tt.results))-1]
					})
					for _, leader := range []uint64{1, 2} {
						runs = 0
						ctx, cancel := context.WithTimeout(ctx, time.Second)
						if got, err := callLedBy(ctx, c, l.r, leader, 6); !reflect.DeepEqual(err, tt.want) || (got == 7) != (err == nil) {
							t.Errorf("leader %d: %d, %v; want %v", leader, got, err, tt.want)
						}
						cancel()
					}
				})
			})
		}
	}
}

func TestLostReplyRepeatsOnlyWhatTheEffectAllows(t *testing.T) {
	withLoopback(t, func(ctx context.Context, t *testing.T, l *loopback) {
		c, runs := &MetadataCall[command.Effect, None]{Code: testCode}, 0
		c.Handle(l.r, func(context.Context, command.Effect) (None, error) { runs++; return None{}, nil })
		check := func(in command.Effect, wantRuns int, want error) {
			t.Helper()
			runs, l.lose = 0, 1
			if _, err := callLedBy(ctx, c, l.r, 2, in); runs != wantRuns || !errors.Is(err, want) {
				t.Errorf("%d runs, %v; want %d, %v", runs, err, wantRuns, want)
			}
		}
		check(command.Idempotent, 1, wire.ErrTransientNotCommitted)
		c.EffectOf = func(e command.Effect) command.Effect { return e }
		check(command.Idempotent, 2, nil)
		check(command.Once, 1, wire.ErrTransientNotCommitted)
	})
}

func TestCallCarriesPinsAndHasALimit(t *testing.T) {
	type seen struct {
		Pins wire.Pins
		Left time.Duration
	}
	for want, c := range map[seen]*MetadataCall[None, seen]{
		{"pins", 30 * time.Second}: {},
		{"pins", time.Minute}:      {Limit: time.Hour},
		{"", store.CommitWait}:     {Request: Empty},
		{"pins", store.CommitWait}: {Request: Empty, Pinned: true},
	} {
		withLoopback(t, func(ctx context.Context, t *testing.T, l *loopback) {
			c.Code = testCode
			c.Handle(l.r, func(ctx context.Context, _ None) (seen, error) {
				deadline, _ := ctx.Deadline()
				return seen{metadata.PinsOf(ctx), time.Until(deadline)}, nil
			})
			if got, err := callLedBy(metadata.WithPins(ctx, "pins"), c, l.r, 2, None{}); got != want {
				t.Errorf("%+v, %v; want %+v", got, err, want)
			}
		})
	}
}

func TestForwardedCallIsHeldAndCounted(t *testing.T) {
	withLoopback(t, func(ctx context.Context, t *testing.T, l *loopback) {
		c := &MetadataCall[None, int]{Code: testCode, Forwarded: true}
		c.Handle(l.r, func(context.Context, None) (int, error) { return l.r.Held(), nil })
		if held, err := callLedBy(ctx, c, l.r, 2, None{}); held != 1 || l.r.Counters.Forwarded.Load() != 1 {
			t.Errorf("%d held, %d counted, %v", held, l.r.Counters.Forwarded.Load(), err)
		}
		began := time.Now()
		_, err := callLedBy(ctx, c, l.r, 0, None{})
		if took := time.Since(began); !errors.Is(err, wire.ErrTransientNotAccepted) || took != l.r.HoldTime() || l.r.Held() != 0 {
			t.Errorf("without a leader: %v after %v, %d still held", err, took, l.r.Held())
		}
	})
}

func TestNodeCall(t *testing.T) {
	withLoopback(t, func(ctx context.Context, t *testing.T, l *loopback) {
		c := &NodeCall[string, string]{Code: testCode}
		c.Handle(l.r, func(_ context.Context, s string) (string, error) { return s + "!", nil })
		if got := c.All(ctx, l.r, "a"); !maps.Equal(got, map[uint64]string{1: "a!", 2: "a!"}) {
			t.Errorf("all live nodes: %v", got)
		}
		l.lose = 1
		if got := c.All(ctx, l.r, "a"); !maps.Equal(got, map[uint64]string{1: "a!"}) {
			t.Errorf("with a lost reply: %v", got)
		}
		for want, change := range map[error]func(*cluster.Request){
			wire.ErrTransientNotAccepted: func(req *cluster.Request) { req.Position += 100 },
			wire.ErrInvalidCommand:       func(req *cluster.Request) { req.Body = req.Body[1:] },
		} {
			l.inspect = change
			if _, err := c.Call(ctx, l.r, 2, "a"); !errors.Is(err, want) {
				t.Errorf("%v, want %v", err, want)
			}
		}
		l.inspect = nil
		if _, err := (&NodeCall[string, int]{Code: testCode}).Call(ctx, l.r, 2, "a"); !errors.Is(err, wire.ErrTransientNotCommitted) {
			t.Errorf("a change with a malformed reply: %v", err)
		}
	})
}

func TestCodeHasOneHandler(t *testing.T) {
	r := New(Config{})
	defer r.Close()
	defer func() {
		if recover() == nil {
			t.Error("a second handler was accepted")
		}
	}()
	(&NodeCall[None, None]{Code: cluster.CodeQuery}).Handle(r, nil)
}
