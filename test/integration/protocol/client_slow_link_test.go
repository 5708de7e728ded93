package protocol

import (
	"context"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/internal/testkit/simnet"
	"github.com/whippetmq/whippet/wire"
)

// slowClientRate is 1 Mbit/s, in bytes.
const slowClientRate = 125_000

// limitClients sets the capacity between the clients and each node, in both directions.
func limitClients(r *fleet.FailoverRig, c simnet.Capacity) {
	for node := 1; node <= 3; node++ {
		r.Net.Limit("127.0.1.1", fleet.HostOf(node), c)
		r.Net.Limit(fleet.HostOf(node), "127.0.1.1", c)
	}
}

// A full reply takes longer than RequestTimeout. Without routing, it also holds up the session's heartbeats.
func TestGoConsumerProgressesOnASlowLink(t *testing.T) {
	t.Parallel()
	const count, size = 50, 100_000
	fleet.RunFailoverRig(t, 2, func(r *fleet.FailoverRig) {
		loader := r.Connect(1)
		for range count {
			if _, err := loader.Send(r.Ctx, "s", "t", wire.PartitionID(0), client.Message{Payload: make([]byte, size)}); err != nil {
				r.T.Fatal(err)
			}
		}
		limitClients(r, simnet.Capacity{Rate: slowClientRate})
		for _, routing := range []bool{true, false} {
			c := r.Fleet.Connect(1, client.WithRouting(routing))
			ctx, cancel := context.WithTimeout(r.Ctx, count*size/slowClientRate*time.Second+3*time.Second)
			defer cancel()
			start, got := time.Now(), 0
			for _, err := range c.Consumer("s", "t", "").Messages(ctx) {
				if err != nil {
					r.T.Fatalf("routing %v: %v", routing, err)
				}
				if took := time.Since(start); got == 0 && took > 36*time.Second {
					r.T.Errorf("routing %v: the first reply took %v, which is more than 4 MiB need", routing, took)
				}
				if got++; got == count {
					break
				}
			}
			if got != count {
				r.T.Errorf("routing %v: %d of %d messages", routing, got, count)
			}
		}
	})
}

// A batch takes longer than AttemptTimeout. The socket's buffer either takes all of it, or blocks the write.
func TestGoProducerProgressesOnASlowLink(t *testing.T) {
	t.Parallel()
	fleet.RunFailoverRig(t, 2, func(r *fleet.FailoverRig) {
		c := r.Connect(1)
		for _, window := range []int{0, 64 << 10} {
			limitClients(r, simnet.Capacity{Rate: slowClientRate, Window: window})
			start := time.Now()
			_, err := c.Send(r.Ctx, "s", "t", wire.PartitionID(0), client.Message{Payload: make([]byte, 8*slowClientRate)})
			if took := time.Since(start); err != nil || took > 9*time.Second {
				r.T.Errorf("window %d: a send of 8 s took %v: %v", window, took, err)
			}
		}
	})
}
