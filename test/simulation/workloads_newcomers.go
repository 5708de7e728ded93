package simulation

import (
	"context"
	"fmt"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/testkit/simnet"
	"github.com/whippetmq/whippet/test/simulation/model"
)

// probeAsNewcomers starts clients on healthy nodes while stalls are measured. Unlike established ones, they need the metadata.
func probeAsNewcomers(a *actor) {
	for round := 0; a.pause(time.Second); round++ {
		if nodes := a.reachable(); a.measuring.Load() && len(nodes) > 0 {
			if n := pick(a.rng, nodes...); n.readyIn(a.view.Load()) && !n.leaving.Load() {
				a.fork(fmt.Sprint(round, " at ", n.name), func(a *actor) { a.arriveAt(n) })
			}
		}
	}
}

// arriveAt gets the id of an idempotent Kafka producer, logs in, and sends a message. The stall bound applies to all three together.
func (a *actor) arriveAt(n *node) {
	s, c := a.newSend(pick(a.rng, a.partitions()...), true), a.newClientWith([]*node{n})
	defer a.closeClient(c)
	if oneIn(a.rng, 2) && a.initProducer(n) != nil || a.try("log in", c.Connect) != nil {
		a.history.Finish(s, model.Refused, 0)
		return
	}
	a.debug(a.name, "is logged in")
	_ = a.sendRecorded(c, s) // the history has the outcome
}

func (a *actor) initProducer(n *node) error {
	c := a.newSeedClient(a.dial, n)
	defer c.Close()
	return a.callKafka(a.ctx, a.name, "get a producer id", func(ctx context.Context) error {
		for {
			resp, err := kmsg.NewPtrInitProducerIDRequest().RequestWith(ctx, c.SeedBrokers()[0])
			if err == nil {
				err = kerr.ErrorForCode(resp.ErrorCode)
			}
			if err == nil || !sleep(ctx, 100*time.Millisecond) {
				return err
			}
		}
	})
}

// newSeedClient returns a client for requests to its seed, which is one node.
func (w *world) newSeedClient(from simnet.Dialer, n *node, options ...kgo.Opt) *kgo.Client {
	dial := func(ctx context.Context, _ string) (net.Conn, error) { return from(ctx, address(n.host, kafkaPort)) }
	return w.newKafkaClientWith(dial, options)
}
