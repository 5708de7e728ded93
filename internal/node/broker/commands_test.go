package broker

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/wire"
)

// customRequest has a code that package wire does not know.
type customRequest struct{ wire.Ping }

func (*customRequest) Code() wire.Code { return 9900 }

func customHandler(run func(context.Context, *Access) (wire.Reply, error)) Handler {
	return Handle(func(ctx context.Context, a *Access, _ *customRequest) (wire.Reply, error) { return run(ctx, a) })
}

func TestIncompleteCommandCannotBeRegistered(t *testing.T) {
	t.Parallel()
	for want, cmd := range map[string]Command{
		"no authorization rule": {Run: customHandler(nil)},
		"no handler":            {Authorize: AnyUser},
		"registered twice":      {Run: handleList(listUsers), Authorize: AnyUser},
	} {
		t.Run(want, func(t *testing.T) {
			b := &Broker{commands: map[wire.Code]*Command{}}
			b.registerCommands()
			before := maps.Clone(b.commands)
			defer func() {
				if got := fmt.Sprint(recover()); !strings.Contains(got, want) || !maps.Equal(b.commands, before) {
					t.Errorf("panic %q; the table is unchanged: %t", got, maps.Equal(b.commands, before))
				}
			}()
			b.Register(cmd)
		})
	}
}

func TestBlockedCommandDoesNotDelaySends(t *testing.T) {
	t.Parallel()
	r, release := newRig(t), make(chan struct{})
	blocks := customHandler(func(ctx context.Context, _ *Access) (wire.Reply, error) {
		select {
		case <-release:
			return nil, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	})
	r.b.Register(Command{Run: blocks, Authorize: AnyUser, Timeout: time.Minute})
	p := r.root()
	p.must(&wire.CreateStream{Name: "s"})
	p.must(&wire.CreateTopic{Stream: wire.Name("s"), Name: "t", PartitionsCount: 1})
	p.conn.peer.Cork = func(bool) {} // as a frame transport has
	p.must(&wire.Capabilities{})
	batch, err := wire.BuildBatch(nil, []wire.Message{{Payload: []byte("x")}})
	if err != nil {
		t.Fatal(err)
	}

	done := make(chan error, 1)
	if _, err := p.conn.Detached.Get(new(customRequest), func(_ wire.Reply, err error) { done <- err }); !errors.Is(err, ErrDetached) {
		t.Fatalf("the command ran on the connection's goroutine: %v", err)
	}
	p.must(&wire.SendMessages{Stream: wire.Name("s"), Topic: wire.Name("t"), Partitioning: wire.PartitionID(0), Batch: batch})
	close(release)
	if err := <-done; err != nil {
		t.Errorf("the send waited for the command: %v", err)
	}
}

func TestDispatcherAppliesTheRow(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	runs, outcome := 0, error(nil)
	r.b.Register(Command{
		Catalog: Current, Feature: metadata.Feature(metadata.Newest), Timeout: time.Minute,
		Authorize: OnCluster(metadata.ActionReadServers, metadata.ActionManageUsers),
		Run: customHandler(func(ctx context.Context, a *Access) (wire.Reply, error) {
			runs++
			if _, limited := ctx.Deadline(); !limited || !a.current {
				t.Errorf("has a deadline: %t; has caught up: %t", limited, a.current)
			}
			return &wire.AccessChange{Count: 7}, outcome
		}),
		Explain: ExplainQueueError,
		Refusal: RefuseWith(func(r *wire.AccessChange, why wire.Refusal) { r.Refusal = why }),
	})
	fails := func(p *peer, want error, wantRuns int) {
		t.Helper()
		if reply, err := p.conn.Get(new(customRequest)); reply != nil || !errors.Is(err, want) || runs != wantRuns {
			t.Errorf("got %v, %v after %d runs; want %v after %d", reply, err, runs, want, wantRuns)
		}
	}
	root := r.root()
	fails(r.connect(), wire.ErrUnauthenticated, 0)
	fails(root, wire.ErrFeatureUnavailable, 0)
	r.raiseVersion(metadata.Newest)
	fails(r.user(root, "watcher", &wire.Permissions{Global: wire.GlobalPermissions{ReadServers: true}}), wire.ErrUnauthorized, 0)
	_ = root.conn.Pinned("stale", func() error {
		fails(root, wire.ErrStalePin, 0)
		return nil
	})
	outcome = wire.ErrInvalidOffset
	fails(root, wire.ErrInvalidOffset, 1)

	for _, outcome = range []error{command.Refusef(wire.ErrInvalidOffset, "too far"), wire.ErrQueueNotFound} {
		want := wire.AccessChange{Count: 7, Refusal: wire.Refusal{Code: wire.StatusOf(outcome), Reason: outcome.Error()}}
		if reply, err := root.conn.Get(new(customRequest)); err != nil || *reply.(*wire.AccessChange) != want {
			t.Errorf("got %+v, %v; want %+v", reply, err, want)
		}
	}
}

func TestRequestDoesNotInheritAReusedUserID(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	root := r.root()
	c := r.user(root, "first", nil).conn
	a := c.newAccess(admitted{c.bound.Load()})
	root.must(&wire.DeleteUser{User: wire.Name("first")})
	if id := r.user(root, "second", wire.RootPermissions()).conn.bound.Load().user; id != a.User() {
		t.Fatalf("the new user has id %d, want %d", id, a.User())
	}
	a.SyncCatalog()
	if err := a.RequireCluster(metadata.ActionManageServers); !errors.Is(err, wire.ErrUnauthorized) {
		t.Errorf("got %v", err)
	}
}

func TestSnapshotsOfOneConnectionTakeTurns(t *testing.T) {
	t.Parallel()
	virtualtime.Test(t, func(t *testing.T) {
		p := newRigWith(t, metadata.Config{}, func(c *Config) {
			c.Diagnostics.Config = func() ([]byte, error) {
				time.Sleep(time.Second)
				return nil, nil
			}
		}).root()
		p.conn.peer.Cork = func(bool) {} // as a frame transport has
		p.must(&wire.Capabilities{})
		q := &wire.GetSnapshot{Compression: wire.SnapshotStored, Types: []wire.SnapshotType{wire.SnapshotServerConfig}}
		done := make(chan error, 2)
		for range 2 {
			if _, err := p.conn.Detached.Get(q, func(_ wire.Reply, err error) { done <- err }); !errors.Is(err, ErrDetached) {
				done <- err
			}
		}
		if err := errors.Join(<-done, <-done); err != nil {
			t.Error(err)
		}
	})
}
