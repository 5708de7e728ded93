package config

import (
	"cmp"
	"fmt"
	"math"
	"net"
	"net/netip"
	"os"
	"strconv"
	"strings"
)

// peerPortOffset is the distance from a node's TCP port to its default peer port.
const peerPortOffset = 10000

// maxNodeName is the limit of a node's name and zone, in bytes.
const maxNodeName = 255

func joinKeys() []key {
	short := rule[string]{fmt.Sprintf("at most %d bytes, without spaces around them", maxNodeName), func(s string) bool {
		return len(s) <= maxNodeName && strings.TrimSpace(s) == s
	}}
	return []key{
		str("node.name", "", func(c *Config) *string { return &c.NodeName }, short),
		str("node.zone", "", func(c *Config) *string { return &c.Zone }, short),
		str("node.machine", "", func(c *Config) *string { return &c.Machine }, short),
		str("node.instance", "", func(c *Config) *string { return &c.Instance }, short),
		str("node.password_rotation_file", "a file", func(c *Config) *string { return &c.PasswordRotationFile }),
		list(joinKey, "a list of addresses such as node-1:8090", func(c *Config) *[]string { return &c.Cluster.Join }),
		str("cluster.address", "", func(c *Config) *string { return &c.Cluster.Address },
			rule[string]{"an address such as 10.0.0.5:18090 or node-1:18090", func(s string) bool {
				host, port, err := net.SplitHostPort(s)
				_, portErr := strconv.ParseUint(port, 10, 16)
				return s == "" || err == nil && portErr == nil && (isWildcard(s) || advertisable(host))
			}}),
	}
}

// Listed reports whether the node takes its name and ports from its entry in cluster.nodes. Any other node of a cluster is unlisted: it
// listens like a standalone node, and reports its addresses to the cluster.
func Listed(c *Config) bool { return c.Cluster.Enabled && c.ReplicaID >= 0 }

// SeedAddress adds the default TCP port to an element of cluster.join that has none.
func SeedAddress(seed string) string {
	if _, _, err := net.SplitHostPort(seed); err == nil {
		return seed
	}
	return net.JoinHostPort(strings.Trim(seed, "[]"), defaultTCPPort)
}

// unlistedPeerAddress returns cluster.address or its default, which is empty if the TCP port is too high to have one.
func unlistedPeerAddress(c *Config) string {
	host, port, _ := net.SplitHostPort(c.TCP.Address)
	n, _ := strconv.Atoi(port)
	if n != 0 {
		n += peerPortOffset
	}
	if c.Cluster.Address != "" || n > math.MaxUint16 {
		return c.Cluster.Address
	}
	return net.JoinHostPort(host, strconv.Itoa(n))
}

// UnlistedPeerListen returns the address on which an unlisted node listens for its peers.
func UnlistedPeerListen(c *Config) string {
	address := unlistedPeerAddress(c)
	host, port, _ := net.SplitHostPort(address)
	if _, err := netip.ParseAddr(host); err != nil && !(Node{Host: host}).Loopback() {
		return net.JoinHostPort("", port)
	}
	return address
}

// Unlisted describes an unlisted node that listens on the given ports.
func Unlisted(c *Config, ports Ports) (Node, error) {
	n := Node{Name: c.NodeName, Host: hostOf(unlistedPeerAddress(c)), Advertised: c.AdvertisedAddress, Rack: c.Zone, Ports: ports}
	if isWildcard(unlistedPeerAddress(c)) {
		n.Host = c.AdvertisedAddress
	}
	if n.Advertised == "" && !isWildcard(c.TCP.Address) {
		n.Advertised = hostOf(c.TCP.Address)
	}
	if n.Name != "" && n.Host != "" {
		return n, nil
	}
	host, err := os.Hostname()
	if err != nil {
		return n, fmt.Errorf("set node.name and node.advertised_address, since the host name is unknown: %w", err)
	}
	n.Host = cmp.Or(n.Host, host)
	if port := strconv.Itoa(int(ports.TCP)); port != defaultTCPPort {
		host += "-" + port
	}
	n.Name = cmp.Or(n.Name, host)
	return n, nil
}

// applyOrdinal lets founders and later nodes share one command line and one file, as the pods of a StatefulSet must. With cluster.join,
// a replica ID past the end of cluster.nodes starts an unlisted node, and only selects its advertised address of each Kafka listener.
func (l *loader) applyOrdinal(c *Config) {
	ordinal, founders := c.ReplicaID, len(c.Cluster.Nodes)
	if ordinal < 0 || founders == 0 || len(c.Cluster.Join) == 0 {
		return
	}
	for i := range c.Kafka.Listeners {
		switch all := &c.Kafka.Listeners[i].Advertised; {
		case ordinal < founders:
			*all = (*all)[:min(founders, len(*all))]
		case ordinal < len(*all):
			*all = (*all)[ordinal : ordinal+1]
		case c.Kafka.Enabled:
			l.problem(&Problem{Key: fmt.Sprintf("kafka.listeners.%d.advertised", i), Given: fmt.Sprintf("%d addresses", len(*all)),
				Takes: fmt.Sprintf("expected at least %d, because --replica-id is %d", ordinal+1, ordinal)})
		}
	}
	if ordinal >= founders {
		c.ReplicaID = -1
	}
}

// applyJoinDefaults enables what cluster.join and an unlisted node's secret imply, unless it was disabled explicitly.
func (c *Config) applyJoinDefaults() {
	if len(c.Cluster.Join) > 0 && c.Origin("cluster.enabled").Source == "default" {
		c.Cluster.Enabled = true
	}
	if c.Cluster.Enabled && !Listed(c) && c.Cluster.Secret != "" && c.Origin("cluster.auth.enabled").Source == "default" {
		c.Cluster.AuthEnabled = true
	}
}

// unusableJoin checks the keys by which a node describes itself and finds its cluster.
func (c *Config) unusableJoin() (out []*Problem) {
	add := func(key, given, takes string, from ...string) {
		out = append(out, &Problem{Key: key, Given: given, Takes: takes, from: from})
	}
	for _, seed := range c.Cluster.Join {
		host, port, err := net.SplitHostPort(SeedAddress(seed))
		if n, _ := strconv.Atoi(port); err != nil || n < 1 || n > math.MaxUint16 || !advertisable(host) {
			given := strconv.Quote(seed)
			if at := strings.LastIndex(seed, "@"); at >= 0 { // a connection string has a password
				given = strconv.Quote(mask + seed[at:])
			}
			add("cluster.join", given, "expected the HOST or HOST:PORT of a node's TCP or peer listener"+addressRemedy("cluster.join", seed))
		}
	}
	if c.Instance != "" && len(c.Cluster.Join) == 0 {
		add("node.instance", strconv.Quote(c.Instance), "expected nothing without cluster.join, by which a removed node would join again")
	}
	switch {
	case !c.Cluster.Enabled:
		if len(c.Cluster.Join) > 0 {
			add("cluster.enabled", "false", "expected true, because cluster.join is set", "cluster.join")
		}
	case Listed(c):
		for _, n := range c.Cluster.Nodes {
			for _, k := range []struct{ key, given, listed string }{
				{"node.name", c.NodeName, n.Name}, {"node.zone", c.Zone, n.Rack}, {"cluster.address", c.Cluster.Address, n.PeerAddress()},
			} {
				if int(n.ReplicaID) == c.ReplicaID && k.given != "" && k.listed != "" && k.given != k.listed {
					add(k.key, strconv.Quote(k.given), fmt.Sprintf("expected nothing, or %q as in this node's entry of cluster.nodes", k.listed))
				}
			}
		}
	case unlistedPeerAddress(c) == "":
		add("cluster.address", "nothing", fmt.Sprintf("expected an address: the TCP port plus %d is out of range", peerPortOffset))
	case !c.Cluster.AuthEnabled && !(Node{Host: hostOf(unlistedPeerAddress(c))}).Loopback():
		add("cluster.auth.shared_secret", "nothing", "expected the cluster's secret (at least 32 bytes), with cluster.auth.enabled not false, "+
			"because other hosts can connect to "+unlistedPeerAddress(c))
	}
	return out
}
