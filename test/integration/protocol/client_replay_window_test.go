package protocol

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/auth/quota"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

// A partition remembers a limited number of one client's requests, and cannot decide the retry of an older one.
func TestGoClientRetriesAWriteBeforeItsOtherWritesToThePartition(t *testing.T) {
	t.Parallel()
	type write func(ctx context.Context, c *client.Client, i int) error
	send := func(ctx context.Context, c *client.Client, _ int) error {
		_, err := c.Send(ctx, "s", "t", wire.PartitionID(0), client.Message{Payload: []byte("a")})
		return err
	}
	commit := func(ctx context.Context, c *client.Client, i int) error {
		return c.StoreConsumerOffset(ctx, wire.SingleConsumer(wire.Name(fmt.Sprint("c", i))), "s", "t", 0, 0)
	}
	for name, interrupted := range map[string]write{"send": send, "commit": commit} {
		for _, lost := range []string{"request", "reply"} {
			t.Run(name+" without its "+lost, func(t *testing.T) {
				fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
					const host = "127.0.1.2"
					f.Start(1, fleet.Standalone)
					f.CreateTopic(1)
					c := f.Connect(1, client.WithDialer(f.Net.Dialer(host)))
					ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
					defer cancel()
					if err := send(ctx, c, 0); err != nil {
						t.Fatal(err)
					}

					var writes errgroup.Group
					f.Net.Cut(host, fleet.HostOf(1), lost == "request")
					f.Net.Cut(fleet.HostOf(1), host, true)
					writes.Go(func() error { return interrupted(ctx, c, 0) })
					f.Await("the end of the connection", func() bool { return len(f.Net.Conns(host)) == 0 })
					for i := range 2 * partition.RememberedIDs {
						writes.Go(func() error { return commit(ctx, c, i+1) })
					}
					synctest.Wait()
					f.Net.Cut(host, fleet.HostOf(1), false)
					f.Net.Cut(fleet.HostOf(1), host, false)
					if err := writes.Wait(); err != nil {
						t.Fatal(err)
					}
				})
			})
		}
	}
}

func TestCommitsThatPassAWaitingSendDoNotFailIt(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		const rate = 64 << 10
		f.Start(1, fleet.Standalone)
		f.CreateTopic(1)
		tenants := fleet.AddTenants(f)
		tenants.Limit(fleet.OfTenant, quota.ProducerByteRate, rate)
		c := tenants.Iggy("tenant")
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		send := func(bytes int) error {
			return fleet.ErrorOf(c.Send(ctx, "s", "t", wire.PartitionID(0), client.Message{Payload: make([]byte, bytes)}))
		}
		tenants.Check(send(3 * rate))

		sent := make(chan error, 1)
		go func() { sent <- send(1) }()
		synctest.Wait()
		for range 2 * partition.RememberedIDs {
			tenants.Check(c.StoreConsumerOffset(ctx, wire.SingleConsumer(wire.Name("reader")), "s", "t", 0, 0))
		}
		if len(sent) > 0 {
			t.Fatalf("the send has not waited for its quota: %v", <-sent)
		}
		tenants.Check(<-sent)
	})
}
