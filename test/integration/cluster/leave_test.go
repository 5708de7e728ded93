package server

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/wire"
)

// Iggy 0.9's clients repeat a send with an unknown outcome in a new session, which stores it twice.
func TestRemovalInterruptsNoForwardedSend(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		f.grow(4)
		leaving := f.running[4]
		for i := 1; i <= 3; i++ {
			f.net.SlowDown(hostOf(4), hostOf(i), 100*time.Millisecond) // a send is always in flight
		}
		ctx, cancel := context.WithCancel(t.Context())
		var senders sync.WaitGroup
		defer senders.Wait()
		defer cancel()
		c, err := client.New(client.Options{
			Username: "iggy", Password: "iggy", Dialer: f.dialer(), Addresses: []string{hostOf(4) + ":8090"}, NoRouting: true,
		})
		if err == nil {
			defer c.Close()
			err = c.Connect(ctx)
		}
		if err != nil {
			t.Fatal(err)
		}
		for p := range uint32(joinPartitions) {
			senders.Go(func() {
				for err := error(nil); err == nil; {
					_, err = c.Send(ctx, "s", "t", wire.PartitionID(p), client.Message{Payload: []byte("m")})
				}
			})
		}
		f.await("forwarded sends", func() bool { succeeded, _ := leaving.ForwardedRequests(); return succeeded > 20 })
		f.remove(1, 4)
		if _, unknown := leaving.ForwardedRequests(); unknown != 0 {
			t.Errorf("%d forwarded sends have an unknown outcome", unknown)
		}
	})
}

func TestRemovalDoesNotHoldSends(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		f.grow(4)
		c, done := f.loginFrames011(4), make(chan struct{})
		go func() {
			defer close(done)
			for last := (frameReply{}); last.ok(); time.Sleep(time.Millisecond) {
				began, inDoubt := time.Now(), false
				last, inDoubt = c.persist(c.sendRequest(0))
				if took := time.Since(began); took > stallBound || inDoubt || !last.ok() && !last.evicted {
					t.Errorf("a send ended with %v after %v; in doubt: %v", last, took, inDoubt)
				}
			}
		}()
		f.remove(1, 4)
		<-done
	})
}
