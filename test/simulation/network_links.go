package simulation

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/simnet"
	"github.com/whippetmq/whippet/test/simulation/model"
	"github.com/whippetmq/whippet/wire"
)

const (
	// linkWindow is small in proportion to the logs of a run, so that a hung peer blocks writes within seconds.
	linkWindow = 32 << 10

	inbound, outbound = "inbound", "outbound"
)

var directions = []string{inbound, outbound}

// linkFaults is the state of the rows that act on links.
type linkFaults struct {
	narrow, firewall, rejected atomic.Bool // only one step of each runs at a time
	withAppends                sync.Map    // its keys are the connections that have carried an append
}

// limitLinks sets the bandwidth between a node and all others, in KiB/s. 0 = unlimited.
func (w *world) limitLinks(host string, rate int) {
	var c simnet.Capacity
	if rate > 0 && replayable {
		c = simnet.Capacity{Rate: rate << 10, Window: linkWindow}
	}
	w.setCapacity(host, c)
}

func (w *world) setCapacity(host string, c simnet.Capacity) {
	for i := range maxNodes {
		w.net.Limit(host, nodeHost(i), c)
		w.net.Limit(nodeHost(i), host, c)
	}
}

// resetLinks gives all links the plan's bandwidth.
func (w *world) resetLinks() {
	for i := range maxNodes {
		w.limitLinks(nodeHost(i), w.plan.Network.Rate)
	}
}

// narrowLinks leaves a node so little bandwidth that one large message takes up to four seconds.
func narrowLinks(s *step) bool {
	if s.links.narrow.Swap(true) {
		return false
	}
	defer s.links.narrow.Store(false)
	rate := pick(s.rng, 128, 256, 512, 1024)
	s.log(s.node.name, "has links of %d KiB/s", rate)
	s.limitLinks(s.node.host, rate)
	defer s.resetLinks()
	s.last()
	return true
}

// separate takes a node out of service, and applies a cut to its paths from or to all peers.
func (n *node) separate(direction string, cut func(from, to string) (heal func()), while func()) {
	n.outages.Add(1)
	defer n.outages.Add(-1)
	for i := range maxNodes {
		switch peer := nodeHost(i); {
		case peer == n.host:
		case direction == inbound:
			defer cut(peer, n.host)()
		default:
			defer cut(n.host, peer)()
		}
	}
	while()
}

func (s *step) chooseDirection() string {
	direction := pick(s.rng, directions...)
	s.saw(direction)
	s.log("step", "%s of %s: %s", s.Row, s.node.name, direction)
	return direction
}

// isolateOneWay drops the packets that a node sends to its peers, or those that they send to it.
func isolateOneWay(s *step) bool {
	s.node.separate(s.chooseDirection(), s.cut, s.last)
	return true
}

// raiseFirewall drops the connections that a node opens to its peers, or those that they open to it. The others work in both directions.
func raiseFirewall(s *step) bool {
	if s.links.firewall.Swap(true) {
		return false
	}
	defer s.links.firewall.Store(false)
	s.node.separate(s.chooseDirection(), func(from, to string) func() {
		s.net.Block(from, to, true)
		return func() { s.net.Block(from, to, false) }
	}, s.last)
	return true
}

// loadBulk sends two to four megabytes to a partition.
func loadBulk(s *step) (loaded bool) {
	if s.topic.Cleanup == model.Compacted {
		return false
	}
	c, p := s.newClient(s.node), s.topic.partition(s.partition)
	defer s.closeClient(c)
	for left := 4 + s.rng.IntN(5); left > 0 && s.sleepUntil(s.troubleOver, upTo(s.rng, 300*time.Millisecond)); left-- {
		_ = s.call(s.ctx, s.Row, "send", connected(c, func(ctx context.Context, c *client.Client) error { // the history has the outcome
			send := s.history.Send(model.Send{Producer: fmt.Sprint(s.Row, " ", s.Seed), Partition: p})
			m := s.message(send)
			m.Payload = largePayload(send.ID)
			s.history.Grow(p.Topic, len(m.Payload))
			conf, err := c.Send(ctx, stream, p.Topic, wire.PartitionID(p.ID), m)
			if err == nil && conf.Known {
				s.history.Finish(send, model.Acknowledged, conf.Offset)
				loaded = true
			}
			return err
		}))
	}
	return loaded
}
