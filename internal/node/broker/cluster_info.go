package broker

import (
	"cmp"
	"context"
	"net"
	"slices"
	"strconv"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// actionReadConfiguration is that of requests whose reply has a node's configuration.
var actionReadConfiguration = metadata.ActionOf(acl.Cluster, acl.DescribeConfigs)

// getClusterInfo answers 9036. Without health and details it tells what any Kafka client learns from a Metadata request.
func getClusterInfo(c *Conn, bound *binding, q *wire.GetClusterInfo) (wire.Reply, error) {
	return c.caller(bound.user).clusterInfo(q)
}

// ProbeHealth answers 9036 for a client that has sent its credentials in place of a login, which needs a quorum. It authenticates as a
// sessionless client does, and leaves the connection logged out.
func (c *Conn) ProbeHealth(pw *wire.LoginRegister, token *wire.LoginRegisterWithPat) (wire.Reply, error) {
	if c.peer.Switched != nil {
		return c.probeHealthSwitched()
	}
	who, err := c.AfterFirstSync(func() (Identity, error) { return c.Authenticate(pw, token) })
	if err == nil {
		err = c.AdmitUser(who)
	}
	if err != nil {
		return nil, err
	}
	return c.callerOf(who).clusterInfo(&wire.GetClusterInfo{Health: true})
}

func (a caller) clusterInfo(q *wire.GetClusterInfo) (wire.Reply, error) {
	c, b, cat := a.c, a.c.b, a.cat
	if q.Health || q.Node != "" {
		if err := a.cluster(metadata.ActionReadServers); err != nil {
			return nil, err
		}
	}
	if q.Node != "" {
		if err := a.cluster(actionReadConfiguration); err != nil {
			return nil, err
		}
	}
	roster, view := c.roster(), placementView{cat, b.cfg.Peers}
	out := &wire.ClusterInfo{Name: roster.Name, ID: KafkaUUID(cat.KafkaClusterID())}
	listeners := c.kafkaListeners()
	leader := b.meta.Leadership().Leader
	for _, n := range view.members() {
		info := wire.NodeInfo{Name: n.Name, BrokerID: uint32(n.ID), Rack: n.Zone, Reachable: b.ReplicaAlive(n.ID), Listeners: listeners[n.ID]}
		if n.ID == b.cfg.Replica {
			info.Rack = cmp.Or(info.Rack, b.cfg.Zone)
		}
		info.Controller = info.Reachable && cluster.NodeID(n.ID) == leader
		i := slices.IndexFunc(roster.Nodes, func(r wire.Node) bool { return r.Name == n.Name })
		if i >= 0 && roster.Nodes[i].TCP != 0 && c.peer.Switched == nil {
			info.Address = net.JoinHostPort(roster.Nodes[i].IP, strconv.Itoa(int(roster.Nodes[i].TCP)))
		}
		out.Nodes = append(out.Nodes, info)
	}
	if q.Health {
		out.Health = b.health(c.ctx, a)
	}
	if q.Node != "" {
		i := slices.IndexFunc(out.Nodes, func(n wire.NodeInfo) bool { return n.Name == q.Node })
		if i < 0 {
			return nil, wire.ErrResourceNotFound
		}
		if out.Details = b.nodeDetails(c.ctx, uint8(out.Nodes[i].BrokerID)); out.Details != nil {
			out.Details.Topics = readableUsage(a, out.Details.Topics)
		}
	}
	return out, nil
}

// health checks every partition and coordinator by what this node knows, and asks the nodes whether they are ready.
func (b *Broker) health(ctx context.Context, a caller) *wire.ClusterHealth {
	h, cat := new(wire.ClusterHealth), a.cat
	order := cluster.Positions(b.cfg.Peers)
	for i, condition := range b.conditions(ctx, order) {
		if b.ReplicaAlive(uint8(order[i]-1)) && condition != wire.NodeReady {
			h.NotReady = append(h.NotReady, wire.NodeProblem{Node: b.cfg.Peers.Name(order[i]), Reason: cmp.Or(condition, "no answer")})
		}
	}
	h.Findings = b.collectFindings(ctx, a, order)
	count := func(topic string, mp metadata.Partition, leader uint64, factor int) {
		countHealth(h, topic, b.DescribeReplicas(mp, int32(leader)-1), factor)
	}
	for t, mp := range cat.Partitions() {
		name := ""
		if a.mayTopic(metadata.ActionRoute, t) {
			name = t.Kafka.Name
		}
		count(name, mp, b.partition(t, mp).Leader().Leader, cat.ReplicationFactor(t))
	}
	for _, mp := range cat.Coordinators() {
		count(wire.CoordinatorTopic, mp, b.cfg.Router.Coordinator(mp).Leader().Leader, cat.ReplicationFactor(nil))
	}
	return h
}

// countHealth adds a partition to h.
func countHealth(h *wire.ClusterHealth, topic string, p wire.KafkaPartition, factor int) {
	add := func(count *uint32, list *[]wire.NamedPartition) {
		if *count++; len(*list) < wire.MaxListedPartitions {
			*list = append(*list, wire.NamedPartition{Topic: topic, Partition: p.ID})
		}
	}
	h.PartitionsCount++
	if p.Leader == wire.NoNode {
		add(&h.OfflineCount, &h.Offline)
	}
	if len(p.InSync) < factor {
		add(&h.UnderReplicatedCount, &h.UnderReplicated)
	}
}

// nodeDetails returns nil if the node does not answer.
func (b *Broker) nodeDetails(ctx context.Context, node uint8) *wire.NodeDetails {
	if node == b.cfg.Replica {
		return b.ownDetails()
	}
	if !b.ReplicaAlive(node) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, ConditionWait)
	defer cancel()
	req := &cluster.Request{Operation: wire.OpNonReplicated, Code: cluster.CodeNodeDetails, Large: true}
	reply, err := b.cfg.Peers.Ask(ctx, cluster.NodeID(node), req)
	if d := new(wire.NodeDetails); err == nil && reply.Status == 0 && d.Decode(reply.Payload) == nil {
		return d
	}
	return nil
}

// ownDetails has all topics, without their names.
func (b *Broker) ownDetails() *wire.NodeDetails {
	d := &wire.NodeDetails{Version: b.cfg.Diagnostics.Release, DataDir: b.cfg.DataDir}
	d.DiskFree, d.DiskSize, _ = vfs.OS().Free(b.cfg.DataDir) // zero when it cannot be told
	if b.cfg.Diagnostics.Settings != nil {
		d.Config = b.cfg.Diagnostics.Settings()
	}
	for t := range b.cfg.Metadata.Catalog().Topics() {
		usage := wire.TopicUsage{StreamID: t.Stream, TopicID: t.ID}
		for _, mp := range t.Partitions {
			if size, held := b.LogSize(t, mp); held {
				usage.Replicas++
				usage.Bytes += size
			}
		}
		if usage.Replicas > 0 {
			d.Topics = append(d.Topics, usage)
		}
	}
	return d
}

func (b *Broker) serveNodeDetails(context.Context, *cluster.Request) *cluster.Reply {
	return &cluster.Reply{Payload: b.ownDetails().Append(nil)}
}

// readableUsage names the topics that a user may read, drops the others, and puts the largest first.
func readableUsage(a caller, all []wire.TopicUsage) []wire.TopicUsage {
	kept := all[:0]
	for _, u := range all {
		if _, t := a.cat.Topic(wire.ID(u.StreamID), wire.ID(u.TopicID)); t != nil && a.mayTopic(metadata.ActionDescribeTopic, t) {
			u.Name = t.Kafka.Name
			kept = append(kept, u)
		}
	}
	slices.SortStableFunc(kept, func(a, b wire.TopicUsage) int { return cmp.Compare(b.Bytes, a.Bytes) })
	return kept
}
