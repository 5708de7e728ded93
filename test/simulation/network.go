package simulation

import (
	"context"
	"crypto/tls"
	"errors"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/simnet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/test/simulation/model"
)

// kafkaHandshakeLimit replaces the timeout of franz-go's own dialer. It is as short as the other timeouts of the Kafka probe.
const kafkaHandshakeLimit = time.Second

// Network describes the connections. The ordinary runtime ignores Rate and TLS, because both make holders of mutexes wait.
type Network struct {
	Rate        int  `json:",omitzero"` // KiB/s from each node to each other; 0 = neither bandwidth nor windows are limited
	TLS         bool `json:",omitzero"` // on all listeners
	LostReplies bool `json:",omitzero"` // during the steps, most replies to operators' changes are lost or late
}

// networkRows are faults of links, and the actions that depend most on the network.
var networkRows = []row{
	{name: "one-way isolation", outage: true, run: isolateOneWay, sometimes: directions},
	{name: "firewall", outage: true, run: raiseFirewall, sometimes: directions},
	{name: "narrow links", replayOnly: true, run: narrowLinks},
	{name: "bulk load", run: loadBulk},
	{name: "trim to the end", run: trimToEnd},
	{name: "relative seek", run: seekRelatively},
	{name: "skip a queue's backlog", run: skipBacklog},
	{name: upgradeRow, run: upgrade, sometimes: []string{"rolled back", thenABlackout, onOneNode, onAMajority, onAllNodes}},
}

// addNetwork has its own random numbers, so that it leaves the rest of a seed's plan as it is.
func addNetwork(p *Plan) {
	rng := rand.New(rand.NewPCG(p.Seed, 0x6e6574))
	p.Network = Network{TLS: oneIn(rng, 8), LostReplies: oneIn(rng, 3)}
	add := func(rows ...string) *Step {
		s := generateStep(rng, p, *findRow(pick(rng, rows...)), nil)
		s.Stays, s.Trigger, s.PeersDown = false, nil, 0
		p.Steps = append(p.Steps, s)
		return &p.Steps[len(p.Steps)-1]
	}
	if p.Network.LostReplies {
		for range 2 {
			add("purge topic", "trim to the end", "relative seek", "skip a queue's backlog")
		}
	}
	if oneIn(rng, 5) {
		p.Workloads = append(p.Workloads, Workload{Row: httpWorkload, Topic: mostlyFirst(rng, len(p.Topics)), Seed: rng.Uint32()})
	}
	// A group can move twice only if it first moved in the newest version.
	returns := slices.ContainsFunc(p.Workloads, func(w Workload) bool { return w.Row == returningGroup })
	if oneIn(rng, 6) && p.Cluster.Nodes > 1 && !returns {
		p.Cluster.Version = metadata.Newest - 1
	}
	if p.Cluster.Nodes == 1 {
		return
	}
	if oneIn(rng, 3) {
		if oneWay := add("one-way isolation", "firewall"); findRow(p.Outage.Row).isFault() {
			p.Outage.Row = oneWay.Row
		}
	}
	if oneIn(rng, 2) {
		p.Network.Rate = pick(rng, 12_000, 120_000)
	}
	if oneIn(rng, 8) {
		// Megabytes go to a topic of their own, because most workloads read theirs again and again.
		if p.Network.Rate = 12_000; !slices.ContainsFunc(p.Topics, func(t Topic) bool { return t.Cleanup == model.BySize }) {
			p.Network.Rate = 3000
		}
		p.Topics = append(p.Topics, Topic{Partitions: 1, Factor: pick(rng, 0, 0, 1, 2)})
		at := Millis(rng.IntN(4000))
		for _, rows := range [][]string{{"bulk load"}, {"narrow links"}, {"move replica", "change factor", "drain node", "kill"}} {
			s := add(rows...)
			s.At, s.Lasts, s.Topic, s.Partition = at, 3000+s.Lasts, len(p.Topics)-1, 0
			at += Millis(rng.IntN(3000))
		}
	}
}

func (w *world) usesTLS() bool { return w.plan.Network.TLS && replayable }

// configureListeners enables HTTP for the probes, and the schema registry and TLS if the plan uses them.
func (n *node) configureListeners(c *server.Config) {
	c.HTTP.Enabled, c.HTTP.Address, c.HTTP.WebUI = true, address(n.host, httpPort), false
	if n.w.registry != nil {
		c.SchemaRegistry.Address = address(n.host, registryPort)
	}
	if n.w.usesTLS() {
		on := config.TLS{Enabled: true, SelfSigned: true}
		c.TCP.TLS, c.Kafka.TLS, c.HTTP.TLS = on, on, on
	}
}

// clientTLS trusts the certificates that the nodes generate, and uses the cheapest key exchange.
func clientTLS() *tls.Config {
	return &tls.Config{InsecureSkipVerify: true, CurvePreferences: []tls.CurveID{tls.X25519}}
}

// dialer returns the dialer of a client's machine. It adds TLS if the nodes expect it.
func (w *world) dialer(host string) simnet.Dialer {
	return func(ctx context.Context, to string) (net.Conn, error) {
		conn, err := w.net.Dialer(host)(ctx, to)
		if err != nil || !w.usesTLS() || strings.HasPrefix(to, sourceHost+":") {
			return conn, err
		}
		if hasPort(to, kafkaPort) {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, kafkaHandshakeLimit)
			defer cancel()
		}
		secure := tls.Client(conn, clientTLS())
		if err := secure.HandshakeContext(ctx); err != nil {
			return nil, &net.OpError{Op: "dial", Net: "tcp", Addr: conn.RemoteAddr(), Err: errors.Join(err, conn.Close())}
		}
		return secure, nil
	}
}

func hasPort(hostAndPort string, port int) bool {
	return strings.HasSuffix(hostAndPort, address("", port))
}

// socketOf returns the connection below TLS.
func socketOf(conn net.Conn) *simnet.Conn {
	if secure, ok := conn.(*tls.Conn); ok {
		conn = secure.NetConn()
	}
	return conn.(*simnet.Conn)
}
