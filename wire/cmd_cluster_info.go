package wire

// GetClusterInfo requests the cluster as Kafka's clients see it (9036). Reply: ClusterInfo.
//
//	health u8, node str32
type GetClusterInfo struct {
	// Health requests ClusterInfo.Health, and Node the details of the node with that name. Both need the permission to read servers.
	Health bool
	Node   string
}

// Code is CodeGetClusterInfo.
func (*GetClusterInfo) Code() Code { return CodeGetClusterInfo }

// Append encodes the body.
func (g *GetClusterInfo) Append(dst []byte) []byte { return g.layout(encoder(dst)).out }

// Decode reads the body.
func (g *GetClusterInfo) Decode(src []byte) error { return g.layout(decoder(g, src)).err() }

func (g *GetClusterInfo) layout(c *coder) *coder {
	return c.bool(&g.Health).str32(&g.Node, "node name")
}

// ClusterInfo is the reply to GetClusterInfo.
//
//	name str32, Kafka's cluster id str32, nodes: records, health: at most one record, details: at most one record,
//	schema registry str32 (omitted if empty)
type ClusterInfo struct {
	Name, ID string
	Nodes    []NodeInfo
	Health   *ClusterHealth
	// Details is nil unless it was requested and the node has answered.
	Details *NodeDetails
	// SchemaRegistry is the URL on which the answering node's built-in schema registry listens, or "". Its host may be a wildcard.
	SchemaRegistry string
}

// NodeInfo describes a node.
//
//	name str32, broker id u32, rack str32, reachable u8, controller u8, address str32, records of (name str32, address str32)
type NodeInfo struct {
	Name     string
	BrokerID uint32
	Rack     string // its zone
	// Controller marks the metadata leader.
	Reachable, Controller bool
	// Address is for Iggy's clients over TCP.
	Address   string
	Listeners []KafkaListener
}

// KafkaListener is an address that a node advertises to Kafka's clients. The main listener has no name.
type KafkaListener struct{ Name, Address string }

// KafkaAddress returns the address of the main Kafka listener, or "".
func (n *NodeInfo) KafkaAddress() string {
	for _, l := range n.Listeners {
		if l.Name == "" {
			return l.Address
		}
	}
	return ""
}

// MaxListedPartitions limits each list of a ClusterHealth.
const MaxListedPartitions = 1000

// CoordinatorTopic is the topic name under which a ClusterHealth lists the coordinators of Kafka's groups.
const CoordinatorTopic = "__consumer_offsets"

// ClusterHealth counts the partitions that are not fully available. The coordinators of Kafka's groups count as offline or
// under-replicated partitions of CoordinatorTopic. From release 0.6.0 on, PartitionsCount excludes them.
//
//	partitions u32, offline u32, under-replicated u32, two lists of records (topic str32, partition u32),
//	records of (node str32, reason str32), records of findings, and records of diagnoses; of the last two lists,
//	those that are empty and at the end are omitted
type ClusterHealth struct {
	PartitionsCount, OfflineCount, UnderReplicatedCount uint32
	// An Offline partition has no leader, or has lost its majority. An UnderReplicated one has fewer in-sync replicas than its factor.
	Offline, UnderReplicated []NamedPartition
	// NotReady are the reachable nodes that fail their readiness check.
	NotReady []NodeProblem
	// Findings are all other problems that need an operator. Servers before 0.4.0 report none.
	Findings []HealthFinding
	// Diagnosis explains all failures, and adds warnings, which leave the cluster healthy. Servers before 0.5.0 report none.
	Diagnosis []Diagnosis
}

// HealthFinding is a problem that a node has found, such as corrupt data.
//
//	node str32, at most one record of (topic str32, partition u32), problem str32
type HealthFinding struct {
	Node string
	// Partition is nil unless the problem concerns one partition.
	Partition *NamedPartition
	// Problem names the cause and the remedy.
	Problem string
}

// NamedPartition is a partition of a topic with a Kafka name. Topic is empty if the user may not see the topic.
type NamedPartition struct {
	Topic     string
	Partition uint32
}

// NodeProblem is why a node is not ready.
type NodeProblem struct{ Node, Reason string }

// NodeDetails is what a node reports of itself.
//
//	version str32, data directory str32, disk size u64, disk free u64, records of (key str32, value str32, source str32),
//	records of (name str32, stream id u32, topic id u32, replicas u32, bytes u64)
type NodeDetails struct {
	Version, DataDir string
	// DiskSize is 0 if it is unknown.
	DiskSize, DiskFree uint64
	Config             []NodeSetting
	// Topics are those with a running replica on the node that the user may read, largest first.
	Topics []TopicUsage
}

// NodeSetting is a key of a node's effective configuration. Secrets are masked.
type NodeSetting struct{ Key, Value, Source string }

// TopicUsage is the disk space that a topic's replicas take on one node.
type TopicUsage struct {
	Name                        string
	StreamID, TopicID, Replicas uint32
	Bytes                       uint64
}

// Append encodes the payload.
func (p *ClusterInfo) Append(dst []byte) []byte { return p.layout(encoder(dst)).out }

// Decode reads the payload.
func (p *ClusterInfo) Decode(src []byte) error { return p.layout(decoder(p, src)).err() }

func (p *ClusterInfo) layout(c *coder) *coder {
	c.str32(&p.Name, "cluster name").str32(&p.ID, "cluster id").records(&p.Nodes, "nodes", func(n *NodeInfo) {
		c.str32(&n.Name, "node name").u32(&n.BrokerID).str32(&n.Rack, "rack").bool(&n.Reachable, &n.Controller).str32(&n.Address, "address")
		c.records(&n.Listeners, "listeners", func(l *KafkaListener) { c.str32(&l.Name, "listener name").str32(&l.Address, "address") })
	})
	c.optionalRecord(&p.Health, "health", c.health).optionalRecord(&p.Details, "details", func(d *NodeDetails) { d.layout(c) })
	if c.optional(p.SchemaRegistry != "") {
		c.str32(&p.SchemaRegistry, "schema registry")
	}
	return c
}

func (c *coder) health(h *ClusterHealth) {
	partition := func(p *NamedPartition) { c.str32(&p.Topic, "topic name").u32(&p.Partition) }
	c.u32(&h.PartitionsCount, &h.OfflineCount, &h.UnderReplicatedCount)
	c.records(&h.Offline, "offline partitions", partition).records(&h.UnderReplicated, "under-replicated partitions", partition)
	c.records(&h.NotReady, "nodes", func(p *NodeProblem) { c.str32(&p.Node, "node name").str32(&p.Reason, "reason") })
	if c.optional(len(h.Findings)+len(h.Diagnosis) > 0) {
		c.records(&h.Findings, "findings", func(f *HealthFinding) {
			c.str32(&f.Node, "node name").optionalRecord(&f.Partition, "partition", partition).str32(&f.Problem, "problem")
		})
	}
	if c.optional(len(h.Diagnosis) > 0) {
		c.records(&h.Diagnosis, "diagnoses", c.diagnosis)
	}
}

// Append encodes the details.
func (d *NodeDetails) Append(dst []byte) []byte { return d.layout(encoder(dst)).out }

// Decode reads the details.
func (d *NodeDetails) Decode(src []byte) error { return d.layout(decoder(d, src)).err() }

func (d *NodeDetails) layout(c *coder) *coder {
	c.str32(&d.Version, "version").str32(&d.DataDir, "data directory").u64(&d.DiskSize, &d.DiskFree)
	c.records(&d.Config, "settings", func(s *NodeSetting) { c.str32(&s.Key, "key").str32(&s.Value, "value").str32(&s.Source, "source") })
	return c.records(&d.Topics, "topics", func(t *TopicUsage) {
		c.str32(&t.Name, "topic name").u32(&t.StreamID, &t.TopicID, &t.Replicas).u64(&t.Bytes)
	})
}
