package cluster

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

// Iggy 0.9's clients repeat a send with an unknown outcome in a new session, which stores it twice.
func TestRemovalInterruptsNoForwardedSend(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.Grow(4)
		leaving := f.Running[4]
		for i := 1; i <= 3; i++ {
			f.Net.SlowDown(fleet.HostOf(4), fleet.HostOf(i), 100*time.Millisecond) // a send is always in flight
		}
		ctx, cancel := context.WithCancel(t.Context())
		var senders sync.WaitGroup
		defer senders.Wait()
		defer cancel()
		c, err := client.New(client.Options{
			Username: "iggy", Password: "iggy", Dialer: f.Dialer(), Addresses: []string{fleet.HostOf(4) + ":8090"}, NoRouting: true,
		})
		if err == nil {
			defer c.Close()
			err = c.Connect(ctx)
		}
		if err != nil {
			t.Fatal(err)
		}
		for p := range uint32(fleet.JoinPartitions) {
			senders.Go(func() {
				for err := error(nil); err == nil; {
					_, err = c.Send(ctx, "s", "t", wire.PartitionID(p), client.Message{Payload: []byte("m")})
				}
			})
		}
		f.Await("forwarded sends", func() bool { succeeded, _ := leaving.ForwardedRequests(); return succeeded > 20 })
		f.Remove(1, 4)
		if _, unknown := leaving.ForwardedRequests(); unknown != 0 {
			t.Errorf("%d forwarded sends have an unknown outcome", unknown)
		}
	})
}

func TestRemovalDoesNotHoldSends(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.Grow(4)
		c, done := f.LoginFrames011(4), make(chan struct{})
		go func() {
			defer close(done)
			for last := (fleet.FrameReply{}); last.Ok(); time.Sleep(time.Millisecond) {
				began, inDoubt := time.Now(), false
				last, inDoubt = c.Persist(c.SendRequest(0))
				if took := time.Since(began); took > fleet.StallBound || inDoubt || !last.Ok() && !last.Evicted {
					t.Errorf("a send ended with %v after %v; in doubt: %v", last, took, inDoubt)
				}
			}
		}()
		f.Remove(1, 4)
		<-done
	})
}
