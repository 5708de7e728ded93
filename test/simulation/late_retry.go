package simulation

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/scale"
	"github.com/whippetmq/whippet/test/simulation/model"
	"github.com/whippetmq/whippet/wire"
)

const lateStream, lateTopic = "late", "retried"

var lateRetryRow = row{name: "late retry", run: retryLate}

// addLateRetry has its own random numbers, so that it leaves the rest of a seed's plan as it is.
func addLateRetry(p *Plan) {
	if rng := rand.New(rand.NewPCG(p.Seed, 0x6c617465)); p.Scale == scale.ShortExpiry && oneIn(rng, 5) {
		p.Steps = slices.Insert(p.Steps, 0, Step{Row: lateRetryRow.name, Target: AnyNode, Seed: rng.Uint32()})
	}
}

// retryLate repeats a send of protocol 0.12 in the same session, after idle clients have expired. It runs after the recovery.
func retryLate(s *step) bool {
	s.afterRecovery(func() {
		nodes := s.reachable()
		if s.ctx.Err() != nil || s.realClock || len(nodes) == 0 {
			return
		}
		defer s.insist("delete the stream of the late retry", func(ctx context.Context, c *client.Client) error {
			if err := c.DeleteStream(ctx, lateStream); !errors.Is(err, client.ErrNotFound) {
				return err
			}
			return nil
		})
		c := s.newClientWith(nil)
		defer s.closeClient(c)
		ctx, cancel := context.WithTimeout(s.ctx, patience)
		defer cancel()
		if connected(c, func(ctx context.Context, c *client.Client) error {
			_, err := c.EnsureTopic(ctx, lateStream, lateTopic, client.TopicConfig{Partitions: 1})
			return err
		})(ctx) == nil {
			s.sendTwice(pick(s.rng, nodes...))
		}
	})
	return true
}

// sendTwice gives up at the first error: only a retry that succeeds can be wrong.
func (s *step) sendTwice(n *node) {
	l, err := (&session012{client: wire.NewID(), secret: [32]byte{3}}).login(s.ctx, n)
	if err != nil {
		return
	}
	go l.receive()
	defer func() {
		_ = l.conn.Close()
		<-l.lost
	}()
	incarnation, err := l.incarnation(s.ctx, lateStream, lateTopic, 0)
	if err != nil {
		return
	}
	batch, _ := wire.BuildBatch(nil, []wire.Message{{ID: wire.NewID(), Payload: []byte("once")}}) // it is within all limits
	header, body := l.newRequest(wire.CodeSendMessages), (&wire.SendMessages{
		Stream: wire.Name(lateStream), Topic: wire.Name(lateTopic), Partitioning: wire.PartitionID(0), Batch: batch,
	}).Append(nil)
	_, err = l.do(s.ctx, header, incarnation, body)
	for i := 0; i < int(time.Duration(scale.IdleClient)/time.Second)+5 && err == nil && sleep(s.ctx, time.Second); i++ {
		_, err = l.do(s.ctx, l.newRequest(wire.CodePing), 0, nil)
	}
	if err != nil {
		return
	}
	var retry wire.SendConfirmations
	reply, err := l.do(s.ctx, header, incarnation, body)
	if err == nil && retry.Decode(reply) == nil && len(retry.Confirmations) > 0 && retry.Confirmations[0].BaseOffset != 0 {
		s.fail(model.OneHistory, "a late retry in the same session was stored again, at offset %d", retry.Confirmations[0].BaseOffset)
	}
}
