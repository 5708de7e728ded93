package server

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"time"

	"github.com/whippetmq/whippet/internal/cluster"
	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/internal/metadata"
	"github.com/whippetmq/whippet/internal/partition"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/replica/transport"
	"github.com/whippetmq/whippet/internal/store"
)

const (
	// electionTicks is how many ticks of the groups' clock cluster.heartbeat_timeout is.
	electionTicks = 10
	// leaveLimit bounds the handing over of primaries at a stop.
	leaveLimit = 5 * time.Second
)

func (s *Server) metadataConfig() metadata.Config {
	mc := metadata.Config{
		ClientsMax: int(s.cfg.Metadata.MaxClients), TokensMax: int(s.cfg.Tokens.MaxPerUser), PartitionsMax: int(s.cfg.Metadata.MaxPartitions),
		GroupsMax: max(partition.DefaultOffsetKeys, int(s.cfg.Partition.MaxConsumerOffsets)), // more groups could not commit offsets
		Replica:   uint8(s.self - 1),
		SealedEnd: func(t *metadata.Topic, p metadata.Partition, n uint32) (uint64, bool) {
			return store.SealedEnd(s.host, t, p, n)
		},
	}
	for _, id := range s.mesh.Nodes() {
		mc.Nodes = append(mc.Nodes, uint8(id-1))
	}
	if s.cfg.Cluster.Placement == "leader" {
		mc.Placement = metadata.LeaderPlacement
	}
	return mc
}

// openMesh makes the links to the other nodes and listens for them; they carry
// nothing before Mesh.Start.
func (s *Server) openMesh(rc *replica.Config, o options) (net.Listener, error) {
	c := s.cfg
	n, err := s.rosterEntry()
	if err != nil {
		return nil, err
	}
	ln := o.peers
	if ln == nil {
		if ln, err = net.Listen("tcp", n.PeerListen()); err != nil {
			return nil, fmt.Errorf("cluster.nodes: ports.tcp_replica of %s: %w", n.Name, err)
		}
	}
	tc := transport.Config{
		Memory: s.memory, Dial: o.dial, HandshakeTimeout: c.Bus.HandshakeGrace, SilentTimeout: c.Cluster.HeartbeatTimeout,
		RedialMax: min(c.Bus.Reconnect, time.Second),
	}
	if c.Cluster.AuthEnabled {
		tc.Secret, tc.PreviousSecret = []byte(c.Cluster.Secret), []byte(c.Cluster.PreviousSecret)
	}
	if tc.ServerTLS, tc.ClientTLS, err = s.peerTLS(c.Cluster.TLS); err != nil {
		_ = ln.Close()
		return nil, err
	}
	s.mesh = cluster.New(cluster.Config{Name: c.Cluster.Name, Nodes: offered(c), Self: n.ReplicaID, Logger: s.log, Transport: tc})
	rc.Transport = s.mesh
	rc.Tick = c.Cluster.HeartbeatTimeout / electionTicks
	rc.ElectionTicks = electionTicks
	s.warnOfAddresses(n)
	return ln, nil
}

// warnOfAddresses tells of a node that clients of other machines are sent to and cannot reach.
func (s *Server) warnOfAddresses(n config.Node) {
	host, _, err := net.SplitHostPort(s.cfg.TCP.Address)
	if err != nil {
		return
	}
	if ip, err := netip.ParseAddr(host); err == nil && ip.IsLoopback() && !n.Loopback() {
		s.log.Warn("tcp.address is a loopback address, but cluster.nodes has another: remote clients cannot connect", "tcp.address",
			host, "ip", n.Host)
	}
}

// leave gives everything that this node leads to others, while its clients are
// still served: what they send is forwarded from then on.
func (s *Server) leave(ctx context.Context) {
	s.duties.end()
	if len(s.mesh.Others()) == 0 {
		return
	}
	s.gateway.StopAccepting()
	ctx, cancel := context.WithTimeout(ctx, min(leaveLimit, until(ctx)/2))
	defer cancel()
	left, _ := s.host.HandOver(ctx) // who found no taker in time has to be missed
	if left > 0 {
		s.log.Warn("leadership transfer incomplete: the remaining partitions need an election", "partitions", left)
	} else {
		s.log.Info("leadership of all partitions transferred")
	}
	s.log.Debug("forwarding", s.forwardCounters()...)
}

// forwardCounters are what the node did for others and for clients that cannot route, for the log.
func (s *Server) forwardCounters() []any {
	n := &s.router.Counters
	return []any{
		"forwarded", n.Forwarded.Load(), "forward_refused", n.ForwardRefused.Load(), "forward_unknown", n.ForwardUnknown.Load(),
		"forward_failed", n.ForwardFailed.Load(), "came_back", n.CameBack.Load(), "hold_full", n.HoldFull.Load(),
		"served_for_others", n.Served.Load(), "not_taken", n.NotTaken.Load(),
	}
}
