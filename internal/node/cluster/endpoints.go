package cluster

import (
	"net"
	"slices"
	"strconv"

	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

// TableEntry converts a node of the configuration to an entry of the node table.
func TableEntry(n config.Node) metadata.Node {
	e := metadata.Endpoints{Host: n.Host, Advertised: n.Advertised, Ports: metadata.Ports(n.Ports)}
	for _, a := range n.PerNetwork {
		e.PerNetwork = append(e.PerNetwork, metadata.NetworkAddress(a))
	}
	return metadata.Node{ID: n.ReplicaID, Name: n.Name, Zone: n.Rack, Endpoints: e, State: metadata.NodeActive}
}

// rosterEntry converts an entry of the node table to a node of the mesh.
func rosterEntry(n *metadata.Node) Node {
	e := &n.Endpoints
	out := Node{
		Node:   config.Node{Name: n.Name, Host: e.Host, ReplicaID: n.ID, Ports: config.Ports(e.Ports), Advertised: e.Advertised, Rack: n.Zone},
		Joined: n.Joined, Joining: n.State == metadata.NodeJoining, Dead: n.Dead, Kafka: map[string]string{},
	}
	for _, a := range e.PerNetwork {
		out.PerNetwork = append(out.PerNetwork, config.Advertised(a))
	}
	for _, k := range e.Kafka {
		out.Kafka[k.Listener] = k.Address
	}
	return out
}

// withRecordedListeners corrects a founder's endpoints in this node's configuration: only the founder knows which Kafka listeners it has.
func withRecordedListeners(configured metadata.Endpoints, recorded *metadata.Endpoints) metadata.Endpoints {
	if configured.Ports.Kafka == 0 || recorded.Ports.Kafka == 0 {
		configured.Ports.Kafka = recorded.Ports.Kafka
	}
	if !slices.EqualFunc(configured.Kafka, recorded.Kafka, func(a, b metadata.KafkaEndpoint) bool { return a.Listener == b.Listener }) {
		configured.Kafka = recorded.Kafka
	}
	return configured
}

func peerAddress(e *metadata.Endpoints) string {
	return net.JoinHostPort(e.Host, strconv.Itoa(int(e.Ports.Replica)))
}
