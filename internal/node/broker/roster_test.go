package broker

import (
	"net/netip"
	"testing"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/wire"
)

// A client that cannot fail over to another node is not sent to the leader. It can still list the nodes.
func TestLeaderCheckKeepsClientsWithoutFailoverAtTheirAddress(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		transport            wire.Transport
		extended, forwarding bool
		nodes                int
	}{
		"QUIC":          {wire.TransportQUIC, false, true, 1},
		"WebSocket":     {wire.TransportWebSocket, false, true, 1},
		"TCP":           {wire.TransportTCP, false, true, 2},
		"Go client":     {wire.TransportQUIC, true, true, 2},
		"no forwarding": {wire.TransportQUIC, false, false, 2},
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				p := newRigWith(t, metadata.Config{}, func(c *Config) {
					c.Forwarding = tt.forwarding
					c.Roster = func(netip.Addr) wire.Roster {
						self := wire.Node{Name: c.Peers.Name(c.Peers.Self()), IP: "127.0.0.1", Role: wire.RoleFollower}
						return wire.Roster{Name: "c", Nodes: []wire.Node{{Name: "leader", IP: "127.0.0.2", Role: wire.RoleLeader}, self}}
					}
				}).connect()
				defer p.conn.Close()
				p.login()
				p.conn.peer.Transport = tt.transport
				p.conn.extended.Store(tt.extended)
				for i, want := range []int{tt.nodes, 2} {
					var roster wire.Roster
					payload, err := p.do(&wire.GetClusterMetadata{})
					if err == nil {
						err = roster.Decode(payload)
					}
					if err != nil || len(roster.Nodes) != want || roster.Nodes[want-1].IP != "127.0.0.1" {
						t.Errorf("request %d: %+v, %v, want %d nodes", i, roster, err, want)
					}
				}
			})
		})
	}
}
