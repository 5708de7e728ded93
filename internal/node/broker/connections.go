package broker

import (
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

const (
	// maxClientText is how many bytes of a client id, or of a software name or version, a connection keeps.
	maxClientText = 255
	// maxConnGroups is how many Kafka groups a connection remembers. A client library uses one connection per member.
	maxConnGroups = 8
)

// clientInfo is what a client has said about itself. It is safe for concurrent use.
type clientInfo struct {
	mu                sync.Mutex
	clientID          string
	software, version string
	members           map[string]string // by Kafka group; the coordinator may have removed the member since
}

func clientText(s string) string {
	return strings.Clone(strings.ToValidUTF8(s[:min(len(s), maxClientText)], "\uFFFD"))
}

func (i *clientInfo) isSoftware(name string) bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.software == name
}

func (i *clientInfo) setSoftware(name, version string) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.software, i.version = clientText(name), clientText(version)
}

// SetSoftware records the name and version that the client gives.
func (c *Conn) SetSoftware(name, version string) { c.info.setSoftware(name, version) }

// SetSoftware records the client's library, for the list of connections.
func (k *KafkaConn) SetSoftware(name, version string) { k.c.info.setSoftware(name, version) }

// SetClientID records the client.id, for the list of connections.
func (k *KafkaConn) SetClientID(id []byte) {
	k.c.info.mu.Lock()
	defer k.c.info.mu.Unlock()
	k.c.info.clientID = clientText(string(id[:min(len(id), maxClientText)]))
}

// SetMember records that the coordinator has accepted a request of a group member on this connection.
func (k *KafkaConn) SetMember(group, member string) {
	i := &k.c.info
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.members[group] == member {
		return
	}
	if len(i.members) >= maxConnGroups {
		maps.DeleteFunc(i.members, func(group, member string) bool { return !k.c.b.hasKafkaMember(group, member) })
	}
	if i.members == nil {
		i.members = map[string]string{}
	}
	if len(i.members) < maxConnGroups {
		i.members[strings.Clone(group)] = strings.Clone(member)
	}
}

// hasKafkaMember reports whether this node coordinates a group that has the member.
func (b *Broker) hasKafkaMember(group, member string) bool {
	coordinators := b.cfg.Metadata.Catalog().Coordinators()
	if coordinators == nil {
		return false
	}
	c := b.cfg.Router.Coordinator(coordinators[metadata.CoordinatorOf(group)]).Local()
	return c != nil && c.HasMember(group, member)
}

// kafkaGroups returns the Kafka groups in which the connection has a member, sorted.
func (c *Conn) kafkaGroups() (groups []string) {
	c.info.mu.Lock()
	defer c.info.mu.Unlock()
	for group, member := range c.info.members {
		if c.b.hasKafkaMember(group, member) {
			groups = append(groups, group)
		}
	}
	slices.Sort(groups)
	return groups
}

// LocalConnections describes the client connections of this node.
func (b *Broker) LocalConnections() *wire.Connections {
	cat, list := b.cfg.Metadata.Catalog(), &wire.Connections{Node: b.cfg.Peers.Name(b.cfg.Peers.Self())}
	for _, c := range b.connections() {
		d := c.details(true)
		conn := wire.Connection{Client: d.Client, Node: list.Node, Groups: c.kafkaGroups()}
		if u := cat.UserByID(d.UserID); u != nil {
			conn.User = u.Name
		}
		for _, m := range d.Groups {
			if g := cat.Group(wire.ID(m.StreamID), wire.ID(m.TopicID), wire.ID(m.GroupID)); g != nil {
				conn.Groups = append(conn.Groups, g.Name)
			}
		}
		c.info.mu.Lock()
		conn.KafkaClientID, conn.SoftwareName, conn.SoftwareVersion = c.info.clientID, c.info.software, c.info.version
		c.info.mu.Unlock()
		list.Connections = append(list.Connections, conn)
	}
	return list
}
