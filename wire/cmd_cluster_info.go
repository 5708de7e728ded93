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
func (g *GetClusterInfo) Append(dst []byte) []byte {
	return appendStr32(appendBool(dst, g.Health), g.Node)
}

// Decode reads the body.
func (g *GetClusterInfo) Decode(src []byte) error {
	r := reader{b: src}
	*g = GetClusterInfo{Health: r.bool(), Node: r.str32("node name")}
	return r.err()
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
func (c *ClusterInfo) Append(dst []byte) []byte {
	dst = appendRecords(appendStr32(appendStr32(dst, c.Name), c.ID), c.Nodes, func(dst []byte, n *NodeInfo) []byte {
		dst = appendStr32(le.AppendUint32(appendStr32(dst, n.Name), n.BrokerID), n.Rack)
		return appendRecords(appendStr32(appendBools(dst, n.Reachable, n.Controller), n.Address), n.Listeners,
			func(dst []byte, l *KafkaListener) []byte { return appendStr32(appendStr32(dst, l.Name), l.Address) })
	})
	dst = appendOptionalRecord(dst, c.Health, appendHealth)
	dst = appendOptionalRecord(dst, c.Details, func(dst []byte, d *NodeDetails) []byte { return d.Append(dst) })
	if c.SchemaRegistry == "" {
		return dst
	}
	return appendStr32(dst, c.SchemaRegistry)
}

// Decode reads the payload.
func (c *ClusterInfo) Decode(src []byte) error {
	r := reader{b: src}
	*c = ClusterInfo{
		Name: r.str32("cluster name"), ID: r.str32("cluster id"), Nodes: readRecords(&r, "nodes", readNodeInfo),
		Health: readOptionalRecord(&r, "health", readHealth), Details: readOptionalRecord(&r, "details", readNodeDetails),
	}
	if r.left() > 0 {
		c.SchemaRegistry = r.str32("schema registry")
	}
	return r.err()
}

func readNodeInfo(r *reader) NodeInfo {
	return NodeInfo{
		Name: r.str32("node name"), BrokerID: r.u32(), Rack: r.str32("rack"), Reachable: r.bool(), Controller: r.bool(),
		Address: r.str32("address"), Listeners: readRecords(r, "listeners", func(r *reader) KafkaListener {
			return KafkaListener{Name: r.str32("listener name"), Address: r.str32("address")}
		}),
	}
}

func appendHealth(dst []byte, h *ClusterHealth) []byte {
	partition := func(dst []byte, p *NamedPartition) []byte {
		return le.AppendUint32(appendStr32(dst, p.Topic), p.Partition)
	}
	dst = le.AppendUint32(le.AppendUint32(le.AppendUint32(dst, h.PartitionsCount), h.OfflineCount), h.UnderReplicatedCount)
	dst = appendRecords(appendRecords(dst, h.Offline, partition), h.UnderReplicated, partition)
	dst = appendRecords(dst, h.NotReady, func(dst []byte, p *NodeProblem) []byte { return appendStr32(appendStr32(dst, p.Node), p.Reason) })
	if len(h.Findings)+len(h.Diagnosis) == 0 {
		return dst
	}
	dst = appendRecords(dst, h.Findings, func(dst []byte, f *HealthFinding) []byte {
		return appendStr32(appendOptionalRecord(appendStr32(dst, f.Node), f.Partition, partition), f.Problem)
	})
	if len(h.Diagnosis) == 0 {
		return dst
	}
	return appendRecords(dst, h.Diagnosis, appendDiagnosis)
}

func readHealth(r *reader) ClusterHealth {
	partition := func(r *reader) NamedPartition {
		return NamedPartition{Topic: r.str32("topic name"), Partition: r.u32()}
	}
	h := ClusterHealth{
		PartitionsCount: r.u32(), OfflineCount: r.u32(), UnderReplicatedCount: r.u32(),
		Offline: readRecords(r, "offline partitions", partition), UnderReplicated: readRecords(r, "under-replicated partitions", partition),
		NotReady: readRecords(r, "nodes", func(r *reader) NodeProblem { return NodeProblem{r.str32("node name"), r.str32("reason")} }),
	}
	if r.left() > 0 {
		h.Findings = readRecords(r, "findings", func(r *reader) HealthFinding {
			return HealthFinding{r.str32("node name"), readOptionalRecord(r, "partition", partition), r.str32("problem")}
		})
	}
	if r.left() > 0 {
		h.Diagnosis = readRecords(r, "diagnoses", readDiagnosis)
	}
	return h
}

// Append encodes the details.
func (d *NodeDetails) Append(dst []byte) []byte {
	dst = le.AppendUint64(le.AppendUint64(appendStr32(appendStr32(dst, d.Version), d.DataDir), d.DiskSize), d.DiskFree)
	dst = appendRecords(dst, d.Config, func(dst []byte, s *NodeSetting) []byte {
		return appendStr32(appendStr32(appendStr32(dst, s.Key), s.Value), s.Source)
	})
	return appendRecords(dst, d.Topics, func(dst []byte, t *TopicUsage) []byte {
		dst = le.AppendUint32(le.AppendUint32(appendStr32(dst, t.Name), t.StreamID), t.TopicID)
		return le.AppendUint64(le.AppendUint32(dst, t.Replicas), t.Bytes)
	})
}

// Decode reads the details.
func (d *NodeDetails) Decode(src []byte) error {
	r := reader{b: src}
	*d = readNodeDetails(&r)
	return r.err()
}

func readNodeDetails(r *reader) NodeDetails {
	return NodeDetails{
		Version: r.str32("version"), DataDir: r.str32("data directory"), DiskSize: r.u64(), DiskFree: r.u64(),
		Config: readRecords(r, "settings", func(r *reader) NodeSetting {
			return NodeSetting{Key: r.str32("key"), Value: r.str32("value"), Source: r.str32("source")}
		}),
		Topics: readRecords(r, "topics", func(r *reader) TopicUsage {
			return TopicUsage{Name: r.str32("topic name"), StreamID: r.u32(), TopicID: r.u32(), Replicas: r.u32(), Bytes: r.u64()}
		}),
	}
}

func appendOptionalRecord[T any](dst []byte, record *T, encode func([]byte, *T) []byte) []byte {
	if record == nil {
		return appendRecords(dst, nil, encode)
	}
	return appendRecords(dst, []T{*record}, encode)
}

func readOptionalRecord[T any](r *reader, what string, decode func(*reader) T) *T {
	if records := readRecords(r, what, decode); len(records) > 0 {
		return &records[0]
	}
	return nil
}
