package server

import (
	"fmt"
	"net"
	"strconv"

	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/storage/nodedir"
)

// identify determines the node's id and TCP address as far as the configuration does. establish does the rest for a node of a cluster.
func (s *Server) identify() error {
	c := s.cfg
	if c.Cluster.Enabled {
		if err := s.checkPeerAuth(); err != nil {
			return err
		}
	}
	if config.Listed(c) || c.Cluster.Enabled && len(c.Cluster.Nodes) > 0 && len(c.Cluster.Join) == 0 {
		n, err := s.rosterEntry()
		if err != nil {
			return err
		}
		s.self = cluster.NodeID(n.ReplicaID)
		// The port comes from the roster, and the bind interface from tcp.address.
		host, _, err := net.SplitHostPort(c.TCP.Address)
		if err != nil {
			return fmt.Errorf("tcp.address: got %q: %w", c.TCP.Address, err)
		}
		c.TCP.Address = net.JoinHostPort(host, strconv.Itoa(int(n.Ports.TCP)))
	}
	s.id = command.ClusterID(standaloneCluster)
	return nil
}

// explainForeignDirectory explains, in terms of the configuration, that the data directory belongs to another node.
func (s *Server) explainForeignDirectory(err *nodedir.IdentityError) error {
	given, owner := fmt.Sprintf("cluster.name: got %q", s.cfg.Cluster.Name), "another cluster"
	switch {
	case err.What == "node":
		id, _ := strconv.Atoi(err.Found)
		given, owner = fmt.Sprintf("--replica-id: got %d", s.cfg.ReplicaID), fmt.Sprintf("replica %d", id-1)
	case !s.cfg.Cluster.Enabled:
		return fmt.Errorf("cluster.enabled: got false, but the data in %s belongs to a cluster member: set cluster.enabled = true, which "+
			"--join also implies, or choose another data directory (path)", s.cfg.Path)
	}
	return s.foreignDirectory(given, owner)
}

func (s *Server) foreignDirectory(given, owner string) error {
	return fmt.Errorf("%s, but the data in %s belongs to %s: restore the original configuration, or choose another "+
		"data directory (path)",
		given, s.cfg.Path, owner)
}

// checkPeerAuth requires peer authentication unless all nodes are on this machine.
func (s *Server) checkPeerAuth() error {
	c := s.cfg.Cluster
	if c.AuthEnabled {
		if len(c.Secret) < minSecret {
			return fmt.Errorf("cluster.auth.shared_secret: got %d bytes, need at least %d", len(c.Secret), minSecret)
		}
		return nil
	}
	for _, n := range c.Nodes {
		if !n.Loopback() {
			return fmt.Errorf("cluster.auth.enabled: got false, which is allowed only if every address in cluster.nodes is loopback; %s has %s",
				n.Name, n.Host)
		}
	}
	return nil
}

// minSecret is the minimum length of the secret between nodes, in bytes.
const minSecret = 32

// rosterEntry returns this node's entry of the roster.
func (s *Server) rosterEntry() (config.Node, error) {
	for _, n := range s.cfg.Cluster.Nodes {
		if int(n.ReplicaID) == s.cfg.ReplicaID {
			return n, nil
		}
	}
	return config.Node{}, fmt.Errorf("--replica-id: got %d, but cluster.nodes has no such node", s.cfg.ReplicaID)
}
