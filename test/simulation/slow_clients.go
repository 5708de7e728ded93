package simulation

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/simnet"
	"github.com/whippetmq/whippet/test/simulation/model"
	"github.com/whippetmq/whippet/wire"
)

const (
	slowHost   = clientNetwork + "254"
	slowStream = "slow"
	slowRate   = 72 << 10 // bytes per second: a large payload takes longer than the Go client's AttemptTimeout
)

var slowClientRows = []row{{name: "slow client", run: transferSlowly}}

// addSlowClient has its own random numbers, so that it leaves the rest of a seed's plan as it is.
func addSlowClient(p *Plan) {
	if rng := rand.New(rand.NewPCG(p.Seed, 0x736c6f77)); oneIn(rng, 20) {
		p.Steps = append(p.Steps, Step{Row: pick(rng, slowClientRows...).name, Target: AnyNode, Seed: rng.Uint32()})
	}
}

// transferSlowly sends and polls a large message over a slow link. It runs after the recovery, and blames the link only if the same
// succeeds on a fast one, before and afterwards.
func transferSlowly(s *step) bool {
	s.afterRecovery(func() {
		if s.ctx.Err() != nil || s.realClock {
			return
		}
		defer s.deleteOwnStream(slowStream)
		if s.transferAt(0) != nil {
			return
		}
		if err := s.transferAt(slowRate); err != nil && s.transferAt(0) == nil {
			s.fail(model.ClientsRecover, "a Go client with %d KiB/s is not served: %v", slowRate>>10, err)
		}
	})
	return true
}

// transferAt limits no window, so no writer waits and the ordinary runtime can run it.
func (s *step) transferAt(rate int) error {
	for i := range maxNodes {
		s.net.Limit(slowHost, nodeHost(i), simnet.Capacity{Rate: rate})
		s.net.Limit(nodeHost(i), slowHost, simnet.Capacity{Rate: rate})
	}
	c := s.newClientWith(nil, client.WithDialer(s.dialer(slowHost)), client.WithRequestTimeout(client.DefaultRequestTimeout))
	defer s.closeClient(c)
	ctx, cancel := context.WithTimeout(s.ctx, 25*time.Second)
	defer cancel()
	return connected(c, func(ctx context.Context, c *client.Client) error {
		if _, err := c.EnsureTopic(ctx, slowStream, "large", client.TopicConfig{Partitions: 1}); err != nil {
			return err
		}
		if _, err := c.Send(ctx, slowStream, "large", wire.PartitionID(0), client.Message{Payload: largePayload(0)}); err != nil {
			return err
		}
		polled, err := c.Poll(ctx, client.PollRequest{Stream: slowStream, Topic: "large", Strategy: wire.FromFirst(), Count: 1})
		if err == nil {
			polled.Release()
		}
		return err
	})(ctx)
}
