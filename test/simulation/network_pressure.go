package simulation

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/simnet"
	"github.com/whippetmq/whippet/wire"
)

const (
	saturatedLinks, appendsCut, lateAppends = "saturated links", "appends cut", "late appends"

	loadStream = "load"
	// The load would take twice the stall bound to replicate, if admission let it into the log at once.
	saturatedRate, loadMessageBytes, loadProducers = 1 << 20, 128 << 10, 48
)

// pressureRows slow down or cut the appends between nodes, while heartbeats still arrive.
var pressureRows = []row{
	{name: saturatedLinks, outage: true, run: saturateLinks},
	{name: appendsCut, outage: true, run: cutAppends},
	{name: lateAppends, run: delayAppends},
}

// addPressure has its own random numbers, so that it leaves the rest of a seed's plan as it is.
func addPressure(p *Plan) {
	rng := rand.New(rand.NewPCG(p.Seed, 0x7072657373))
	if p.Cluster.Nodes == 1 {
		return
	}
	if oneIn(rng, 3) {
		s := generateStep(rng, p, *findRow(pick(rng, appendsCut, lateAppends, lateAppends)), nil)
		s.Stays = false
		p.Steps = append(p.Steps, s)
	}
	if oneIn(rng, 5) && findRow(p.Outage.Row).isFault() {
		p.Outage.Row = pick(rng, saturatedLinks, appendsCut)
	}
}

// saturateLinks loads a topic of its own faster than the links can replicate it. No node counts as out of service, so the stall bound
// applies to all other partitions.
func saturateLinks(s *step) bool {
	s.afterRecovery(func() { s.deleteOwnStream(loadStream) })
	if s.operate("create the load's topic", func(ctx context.Context, c *client.Client) error {
		_, err := c.EnsureTopic(ctx, loadStream, loadStream, client.TopicConfig{Partitions: 1})
		return err
	}) != nil {
		return false
	}
	for i := range maxNodes {
		s.setCapacity(nodeHost(i), simnet.Capacity{Rate: saturatedRate, Window: linkWindow})
	}
	defer s.resetLinks()
	c := s.newClientWith(s.reachable(), client.WithRequestTimeout(client.DefaultRequestTimeout))
	defer s.closeClient(c)
	ctx, stop := context.WithCancel(s.ctx)
	defer stop()
	if s.call(ctx, s.Row, "connect", c.Connect) != nil {
		return false
	}
	var producers sync.WaitGroup
	var loaded atomic.Bool
	m := client.Message{Payload: make([]byte, loadMessageBytes)}
	for range loadProducers {
		producers.Go(func() {
			for sleep(ctx, time.Second) {
				if _, err := c.Send(ctx, loadStream, loadStream, wire.PartitionID(0), m); err == nil {
					loaded.Store(true)
				}
			}
		})
	}
	s.last()
	stop()
	producers.Wait()
	return loaded.Load()
}

// deleteOwnStream deletes a stream that a row has created beside those of the plan.
func (w *world) deleteOwnStream(name string) {
	w.insist("delete the stream "+name, func(ctx context.Context, c *client.Client) error {
		if err := c.DeleteStream(ctx, name); !errors.Is(err, client.ErrNotFound) {
			return err
		}
		return nil
	})
}

// cutAppends drops the packets of the connections on which a node sends appends, as a firewall does that has forgotten them. New
// connections work, so the node stays in service.
func cutAppends(s *step) bool {
	conns := s.appendConns()
	for _, c := range conns {
		c.Cut()
	}
	s.last()
	return len(conns) > 0
}

// delayAppends lets everything else that a node sends overtake its appends.
func delayAppends(s *step) bool {
	conns := s.appendConns()
	for _, c := range conns {
		c.Delay(upTo(s.rng, 3*time.Second))
		defer c.Delay(0)
	}
	s.last()
	return len(conns) > 0
}

// appendConns returns the open connections on which the step's node has sent appends. TLS hides them.
func (s *step) appendConns() []*simnet.Conn {
	return slices.DeleteFunc(s.net.Conns(s.node.host), func(c *simnet.Conn) bool {
		_, found := s.links.withAppends.Load(c)
		return !found
	})
}

// watchPeerConns wraps the dialer of a node.
func (w *world) watchPeerConns(dial simnet.Dialer) simnet.Dialer {
	return func(ctx context.Context, to string) (net.Conn, error) {
		conn, err := dial(ctx, to)
		if err == nil && hasPort(to, peerPort) {
			conn = peerConn{socketOf(conn), &w.links.withAppends}
		}
		return conn, err
	}
}

// peerConn notes when a write begins with an append.
type peerConn struct {
	*simnet.Conn
	withAppends *sync.Map
}

func (c peerConn) Write(b []byte) (int, error) {
	const raftFrame = "\x01\x00\x00\x00" // kind, flags and shard; the message's type follows the group
	if len(b) > 16 && string(b[4:8]) == raftFrame && b[16] == byte(raftpb.MsgApp) {
		c.withAppends.LoadOrStore(c.Conn, true)
	}
	return c.Conn.Write(b)
}
