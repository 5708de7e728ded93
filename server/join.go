package server

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/replica/transport"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/storage/nodedir"
	"github.com/whippetmq/whippet/wire"
)

// ErrRemoved means that the node was removed from its cluster. [Server.Failed] delivers it, and the node then closes itself. Every later
// [Start] on its data directory fails with it, unless node.instance has changed.
var ErrRemoved = errors.New("this node was removed from the cluster")

func (s *Server) removedError() error {
	if s.cfg.Instance != "" {
		return fmt.Errorf("%w, and the data in %s is obsolete: to add it again, start it with another node.instance, as deleting its pod does",
			ErrRemoved, s.cfg.Path)
	}
	return fmt.Errorf("%w, and the data in %s is obsolete: to add it again, delete that directory or start once with --fresh, and give --join",
		ErrRemoved, s.cfg.Path)
}

// watchMembership closes the node when it is removed, or must not take part in its cluster.
func (s *Server) watchMembership(ctx context.Context) {
	select {
	case <-ctx.Done():
	case err := <-s.membership.Failed():
		s.log.Error("this node stops", "error", err)
		s.stopItself(ctx, err)
	case <-s.membership.Removed():
		s.log.Warn("this node was removed from the cluster and stops; its data directory can be deleted", "path", s.cfg.Path)
		s.stopItself(ctx, s.removedError())
	}
}

// stopItself is called by a duty to close the node, and reports the cause through [Server.Failed].
func (s *Server) stopItself(ctx context.Context, cause error) {
	s.evicted.Store(true)
	s.failed <- cause
	go func() { _ = s.Close(context.WithoutCancel(ctx)) }() // Close waits for this duty; the owner's Close waits for this one
}

// hasReplicaDirs reports whether the data directory may hold a partition or a coordinator.
func (s *Server) hasReplicaDirs() bool {
	return slices.ContainsFunc([]string{store.StreamsDir, store.CoordinatorsDir}, func(name string) bool {
		entries, err := s.fs.List(filepath.Join(s.cfg.Path, name))
		return len(entries) > 0 || err != nil && !vfs.IsNotExist(err)
	})
}

// describeLocal returns what the configuration and the open listeners say about this node.
func (s *Server) describeLocal() (cluster.Local, error) {
	c := s.cfg
	local := cluster.Local{Seeds: c.Cluster.Join, Settings: clientSettings(c, &s.ports), FS: s.fs, Dir: c.Path, Logger: s.log}
	local.ReplicaLimit = s.maxReplicas
	local.Encryption.Enabled = c.Crypt.Enabled
	for _, id := range s.keys.IDs() {
		local.Encryption.Keys = append(local.Encryption.Keys, id.String())
	}
	describe := func(n config.Node, advertised int) metadata.Node {
		entry := cluster.TableEntry(n)
		for _, l := range c.Kafka.Listeners {
			if c.Kafka.Enabled && advertised < len(l.Advertised) {
				entry.Endpoints.Kafka = append(entry.Endpoints.Kafka, metadata.KafkaEndpoint{Listener: l.Name, Address: l.Advertised[advertised]})
			}
		}
		return entry
	}
	for _, n := range offered(c) {
		founder := describe(n, int(n.ReplicaID))
		founder.Endpoints.Configured = true
		if int(n.ReplicaID) == c.ReplicaID {
			founder.Zone = cmp.Or(founder.Zone, c.Zone)
			local.Self = founder
			if s.ports.kafkaAddress() == "" {
				local.Self.Endpoints.Ports.Kafka = 0
			}
		} else if !config.Listed(c) {
			founder.Endpoints.Kafka = nil // the named listeners are described for this node only
		}
		local.Founders = append(local.Founders, founder)
	}
	if config.Listed(c) {
		return local, nil
	}
	at := s.ports.bound()
	self, err := config.Unlisted(c, config.Ports{
		TCP: portOf(at.TCP), QUIC: portOf(at.QUIC), HTTP: portOf(at.HTTP), WebSocket: portOf(at.WebSocket), Kafka: portOf(at.Kafka),
		Replica: portOf(s.ports.peers.Addr().String()),
	})
	local.Self = describe(self, 0)
	return local, err
}

// portOf returns 0 for an empty address.
func portOf(address string) uint16 {
	_, port, _ := net.SplitHostPort(address)
	n, _ := strconv.ParseUint(port, 10, 16)
	return uint16(n)
}

// establish returns the node's identity in its cluster. It joins or founds a cluster if the directory is empty, and adopts the directory
// of a standalone node.
func (s *Server) establish(ctx context.Context, local cluster.Local, tc transport.Config) (*nodedir.Membership, error) {
	c := s.cfg
	lock, err := nodedir.Lock(s.fs, c.Path)
	if err != nil {
		return nil, fmt.Errorf("path: %w", err)
	}
	defer func() { _ = lock.Close() }()
	record, err := nodedir.ReadMembership(s.fs, c.Path)
	owner, used, ownerErr := nodedir.ClusterOf(s.fs, c.Path)
	if err = cmp.Or(err, ownerErr); err != nil {
		return nil, fmt.Errorf("open data directory %s: %w", c.Path, err)
	}
	standalone := used && owner == clusterBytes(standaloneCluster) && c.Cluster.Name != standaloneCluster
	soleFounder := config.Listed(c) && len(c.Cluster.Nodes) == 1 || !config.Listed(c) && len(c.Cluster.Join) == 0
	// Several founders agree on the cluster's ID by deriving it from the name. They write no record until the node table is seeded.
	founding := &nodedir.Membership{Cluster: clusterBytes(c.Cluster.Name), ClusterName: c.Cluster.Name, Name: local.Self.Name, Node: s.self}
	switch {
	case record != nil:
	case standalone && (!soleFounder || s.self != cluster.NodeID(0)):
		return nil, fmt.Errorf("cluster.enabled: got true, but the data in %s belongs to a standalone node, which can only become the first "+
			"node of a new cluster: start it without --join and without other nodes in cluster.nodes, then add empty nodes with --join", c.Path)
	case used && !standalone && !config.Listed(c):
		return nil, fmt.Errorf("cluster.nodes: the data in %s belongs to a founder of a cluster, which needs its cluster.nodes and "+
			"--replica-id until all founders have connected: restore them, or choose another data directory (path)", c.Path)
	case used && !standalone, !used && !soleFounder && len(c.Cluster.Join) == 0:
		return founding, nil
	default:
		if !used {
			if record, err = s.discover(ctx, local, tc); err != nil {
				return nil, err
			}
		}
		if record == nil && !soleFounder {
			return founding, nil
		} else if record == nil {
			record = founding
			_, _ = rand.Read(record.Cluster[:]) // so that two such clusters can never merge
		}
		if err := record.Save(s.fs, c.Path); err != nil {
			return nil, err
		}
	}
	if err := s.checkMembership(record, local.Self.Name); err != nil {
		return nil, err
	}
	if standalone && len(record.Table) == 0 {
		if err := nodedir.Adopt(s.fs, c.Path, record.Cluster); err != nil {
			return nil, err
		}
		s.log.Info("the standalone node is now the first node of a cluster", "cluster", record.ClusterName, "node", record.Name)
	}
	return record, nil
}

// discover returns nil if the node is to start as a founder.
func (s *Server) discover(ctx context.Context, local cluster.Local, tc transport.Config) (*nodedir.Membership, error) {
	c := s.cfg
	d := &cluster.Discovery{Local: local, ClusterName: s.requiredClusterName(), Transport: tc, CheckStore: s.checkStore}
	d.MayFound = config.Listed(c) || len(local.Seeds) == 0
	var loans []net.Listener
	for _, l := range []*net.Listener{&s.ports.peers, &s.ports.tcp} { // other nodes may have either address as a seed
		if *l != nil {
			loan, owner := cluster.Lend(*l)
			loans, *l = append(loans, loan), owner
		}
	}
	record, err := d.Run(ctx, loans...)
	switch {
	case err != nil:
		return nil, fmt.Errorf("join the cluster: %w", err)
	case record != nil && record.Replaced:
		s.log.Warn("the data directory is empty: replacing the node of the same name", "cluster", record.ClusterName, "node", record.Name)
	case record != nil:
		s.log.Info("added to the cluster", "cluster", record.ClusterName, "node", record.Name, "replica_id", record.Node-1)
	}
	return record, nil
}

// requiredClusterName returns "" if the node accepts the name of whichever cluster it has joined.
func (s *Server) requiredClusterName() string {
	if c := s.cfg; config.Listed(c) || c.Cluster.Name != defaults().Cluster.Name {
		return c.Cluster.Name
	}
	return ""
}

// checkMembership compares the identity in the data directory with the configuration.
func (s *Server) checkMembership(record *nodedir.Membership, name string) error {
	c := s.cfg
	switch required := s.requiredClusterName(); {
	case record.Removed:
		return s.removedError()
	case required != "" && required != record.ClusterName:
		return s.foreignDirectory(fmt.Sprintf("cluster.name: got %q", required), fmt.Sprintf("cluster %q", record.ClusterName))
	case config.Listed(c) && record.Joined == 0 && record.Node != s.self:
		return s.foreignDirectory(fmt.Sprintf("--replica-id: got %d", c.ReplicaID), fmt.Sprintf("replica %d", record.Node-1))
	case name != record.Name && (c.NodeName != "" || config.Listed(c)):
		return s.foreignDirectory(fmt.Sprintf("node name: got %q", name), fmt.Sprintf("node %q", record.Name))
	}
	return nil
}

// checkStandalone refuses the directory of a cluster member that has not opened it yet, or that was removed.
func (s *Server) checkStandalone() error {
	switch record, err := nodedir.ReadMembership(s.fs, s.cfg.Path); {
	case err != nil:
		return fmt.Errorf("open data directory %s: %w", s.cfg.Path, err)
	case record == nil:
		return nil
	case record.Removed:
		return s.removedError()
	}
	return s.foreignDirectory("cluster.enabled: got false", "a cluster member")
}

// checkFounders refuses a cluster.nodes other than the one with which the cluster was founded. With cluster.join, a member that has a node
// table accepts any list: a node that was added to it joins like any other, and one that is missing stays in the table.
func (s *Server) checkFounders(metadataDir string) error {
	if !config.Listed(s.cfg) || s.membership.Seeded() && len(s.cfg.Cluster.Join) > 0 {
		return nil
	}
	known, err := nodedir.Founders(s.fs, s.cfg.Path)
	if err == nil && !s.membership.Seeded() { // afterwards the metadata's voters need not be the founders
		known, err = s.host.Members(metadataDir)
	}
	if err == nil {
		err = cluster.CheckMembers(known, cluster.Members(s.cfg.Cluster.Nodes))
	}
	if err != nil {
		return fmt.Errorf("data directory %s: %w", s.cfg.Path, err)
	}
	return nil
}

// keepFounders records cluster.nodes for checkFounders.
func (s *Server) keepFounders() error {
	if !config.Listed(s.cfg) {
		return nil
	}
	return s.host.SaveMembers(cluster.Members(s.cfg.Cluster.Nodes))
}

func clusterBytes(name string) (id [16]byte) {
	wire.PutU128(id[:], command.ClusterID(name))
	return id
}
