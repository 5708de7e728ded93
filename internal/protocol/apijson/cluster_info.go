package apijson

import "github.com/whippetmq/whippet/wire"

// ClusterInfo is the cluster as Kafka's clients see it.
type ClusterInfo struct {
	Name             string     `json:"name"`
	ID               string     `json:"cluster_id"`
	BootstrapServers []string   `json:"bootstrap_servers"`
	Nodes            []NodeInfo `json:"nodes"`
}

// ClusterInfoOf converts a description of the cluster.
func ClusterInfoOf(c *wire.ClusterInfo) ClusterInfo {
	v := ClusterInfo{c.Name, c.ID, []string{}, each(c.Nodes, NodeInfoOf)}
	for _, n := range v.Nodes {
		if n.KafkaAddress != "" {
			v.BootstrapServers = append(v.BootstrapServers, n.KafkaAddress)
		}
	}
	return v
}

// NodeInfo describes a node.
type NodeInfo struct {
	Name         string `json:"name"`
	BrokerID     uint32 `json:"broker_id"`
	Rack         string `json:"rack"`
	Reachable    bool   `json:"reachable"`
	Controller   bool   `json:"controller"`
	Address      string `json:"address"`
	KafkaAddress string `json:"kafka_address"`
	// Listeners are the named ones.
	Listeners []KafkaListener `json:"kafka_listeners"`
}

// KafkaListener is the address of a named listener.
type KafkaListener struct {
	Name    string `json:"name"`
	Address string `json:"address"`
}

// NodeInfoOf converts a description of a node.
func NodeInfoOf(n *wire.NodeInfo) NodeInfo {
	v := NodeInfo{n.Name, n.BrokerID, n.Rack, n.Reachable, n.Controller, n.Address, n.KafkaAddress(), []KafkaListener{}}
	for _, l := range n.Listeners {
		if l.Name != "" {
			v.Listeners = append(v.Listeners, KafkaListener(l))
		}
	}
	return v
}

// DescribedNode is a node with what it reports of itself. Details is nil if it has not answered.
type DescribedNode struct {
	NodeInfo

	Details *NodeDetails `json:"details"`
}

// NodeDetails is what a node reports of itself.
type NodeDetails struct {
	Version  string        `json:"version"`
	DataDir  string        `json:"data_dir"`
	DiskSize uint64        `json:"disk_size"`
	DiskFree uint64        `json:"disk_free"`
	Config   []NodeSetting `json:"config"`
	Topics   []TopicUsage  `json:"topics"`
}

// NodeSetting is a key of a node's configuration.
type NodeSetting struct {
	Key    string `json:"key"`
	Value  string `json:"value"`
	Source string `json:"source"`
}

// TopicUsage is the disk space of a topic on a node.
type TopicUsage struct {
	Name     string `json:"name"`
	StreamID uint32 `json:"stream_id"`
	TopicID  uint32 `json:"topic_id"`
	Replicas uint32 `json:"replicas"`
	Bytes    uint64 `json:"bytes"`
}

// DescribedNodeOf converts the reply to a request for the details of a node.
func DescribedNodeOf(c *wire.ClusterInfo, name string) (v DescribedNode) {
	for i := range c.Nodes {
		if c.Nodes[i].Name == name {
			v.NodeInfo = NodeInfoOf(&c.Nodes[i])
		}
	}
	if d := c.Details; d != nil {
		v.Details = &NodeDetails{
			d.Version, d.DataDir, d.DiskSize, d.DiskFree,
			each(d.Config, func(s *wire.NodeSetting) NodeSetting { return NodeSetting(*s) }),
			each(d.Topics, func(t *wire.TopicUsage) TopicUsage { return TopicUsage(*t) }),
		}
	}
	return v
}

// ClusterHealth is the verdict on a cluster, with its reasons.
type ClusterHealth struct {
	Healthy              bool             `json:"healthy"`
	Controller           *string          `json:"controller"`
	NodesDown            []string         `json:"nodes_down"`
	NotReady             []NodeProblem    `json:"nodes_not_ready"`
	PartitionsCount      uint32           `json:"partitions_count"`
	OfflineCount         uint32           `json:"offline_count"`
	UnderReplicatedCount uint32           `json:"under_replicated_count"`
	Offline              []NamedPartition `json:"offline"`
	UnderReplicated      []NamedPartition `json:"under_replicated"`
	Findings             []HealthFinding  `json:"findings"`
	Diagnosis            []Diagnosis      `json:"diagnosis"`
}

// HealthFinding is a problem that a node has found. Partition is nil unless it concerns one.
type HealthFinding struct {
	Node      string          `json:"node"`
	Partition *NamedPartition `json:"partition,omitempty"`
	Problem   string          `json:"problem"`
}

// NodeProblem is why a node is not ready.
type NodeProblem struct {
	Node   string `json:"node"`
	Reason string `json:"reason"`
}

// NamedPartition is a partition of a topic with a Kafka name.
type NamedPartition struct {
	Topic     string `json:"topic"`
	Partition uint32 `json:"partition_id"`
}

// ClusterHealthOf converts a reply that has the health of the cluster.
func ClusterHealthOf(c *wire.ClusterInfo) ClusterHealth {
	h, partition := c.Health, func(p *wire.NamedPartition) NamedPartition { return NamedPartition(*p) }
	v := ClusterHealth{
		NodesDown: []string{}, NotReady: each(h.NotReady, func(p *wire.NodeProblem) NodeProblem { return NodeProblem(*p) }),
		PartitionsCount: h.PartitionsCount, OfflineCount: h.OfflineCount, UnderReplicatedCount: h.UnderReplicatedCount,
		Offline: each(h.Offline, partition), UnderReplicated: each(h.UnderReplicated, partition),
		Findings: each(h.Findings, func(f *wire.HealthFinding) HealthFinding {
			return HealthFinding{f.Node, (*NamedPartition)(f.Partition), f.Problem}
		}),
		Diagnosis: each(h.Diagnosis, diagnosisOf),
	}
	for _, n := range c.Nodes {
		if !n.Reachable {
			v.NodesDown = append(v.NodesDown, n.Name)
		} else if n.Controller {
			v.Controller = &n.Name
		}
	}
	v.Healthy = v.Controller != nil && len(v.NodesDown)+len(v.NotReady)+len(v.Findings) == 0 && h.OfflineCount+h.UnderReplicatedCount == 0
	return v
}
