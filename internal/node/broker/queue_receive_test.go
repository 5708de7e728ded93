package broker

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"

	"github.com/whippetmq/whippet/internal/auth/credential"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/wire"
)

// startWithQueue returns root's connection to a node with an empty queue.
func startWithQueue(t *testing.T) (*peer, wire.QueueRef) {
	r := newRig(t)
	r.raiseVersion(metadata.Newest)
	p, ref := r.root(), wire.QueueRef{Stream: wire.Name("s"), Topic: wire.Name("t"), Name: "q"}
	p.must(&wire.CreateStream{Name: "s"})
	p.must(&wire.CreateTopic{Stream: ref.Stream, Name: "t", PartitionsCount: 1})
	p.must(&wire.PutQueue{QueueRef: ref, Create: true, Configs: map[string]string{wire.QueueStart: "earliest"}})
	return p, ref
}

// expiringContext is canceled when Err has been called a number of times.
type expiringContext struct {
	context.Context

	cancel context.CancelFunc
	checks atomic.Int32
}

func (c *expiringContext) Err() error {
	if c.checks.Add(-1) < 0 {
		c.cancel()
	}
	return c.Context.Err()
}

// A node that stops cancels its requests. Workers retry only a transient status.
func TestInterruptedReceiveFailsTransiently(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		p, ref := startWithQueue(t)
		batch, _ := wire.BuildBatch(nil, []wire.Message{{Payload: []byte("x")}})
		p.must(&wire.SendMessages{Stream: ref.Stream, Topic: ref.Topic, Partitioning: wire.PartitionID(0), Batch: batch})
		for checks := range int32(100) {
			ctx := new(expiringContext)
			ctx.Context, ctx.cancel = context.WithCancel(t.Context())
			ctx.checks.Store(checks)
			receive, err := p.conn.PrepareReceive(&wire.ReceiveMessages{QueueRef: ref, Count: 1, WaitMillis: 10_000})
			if err != nil {
				t.Fatal(err)
			}
			got, err := receive.Run(ctx)
			delivered := err == nil && len(got.Partitions) > 0
			if receive.Release(); delivered {
				return
			}
			if err != nil && !errors.Is(err, wire.ErrTransientNotAccepted) {
				t.Fatalf("canceled after %d checks: %v", checks, err)
			}
		}
		t.Fatal("the message was never delivered")
	})
}

// After Unauthenticated a worker logs in with its new token, whereas Unauthorized ends it.
func TestReceiveThatOutlastsItsLoginIsUnauthenticated(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		p, ref := startWithQueue(t)
		batch, _ := wire.BuildBatch(nil, []wire.Message{{Payload: []byte("x")}})
		p.must(&wire.SendMessages{Stream: ref.Stream, Topic: ref.Topic, Partitioning: wire.PartitionID(0), Batch: batch})
		var token wire.RawToken
		if err := token.Decode(p.must(&wire.CreatePersonalAccessToken{Name: "old"})); err != nil {
			t.Fatal(err)
		}
		root := p.conn.b.cfg.Metadata.Catalog().UserByID(metadata.RootUser)
		access := p.conn.StaleAccessOf(identityOf(root, credential.HashToken(token.Token)))
		if err := access.CheckLogin(); err != nil {
			t.Fatal(err)
		}
		p.must(&wire.DeletePersonalAccessToken{Name: "old"})
		receive := &Receive{access: access, request: &wire.ReceiveMessages{QueueRef: ref, Count: 1, WaitMillis: 10_000}}
		if got, err := receive.Run(t.Context()); !errors.Is(err, wire.ErrUnauthenticated) {
			t.Errorf("got %+v, %v", got, err)
		}
	})
}
