package apijson

import (
	"fmt"
	"maps"
	"slices"

	"github.com/whippetmq/whippet/wire"
)

// Client is an entry of Clients.
type Client struct {
	ID                  uint32  `json:"client_id"`
	UserID              *uint32 `json:"user_id"`
	Address             string  `json:"address"`
	Transport           string  `json:"transport"`
	ConsumerGroupsCount uint32  `json:"consumer_groups_count"`
}

func clientOf(c *wire.Client) Client {
	return Client{c.ID, unless(c.UserID, wire.NoUser), c.Address, c.Transport.String(), c.ConsumerGroupsCount}
}

func (c *Client) wire() wire.Client {
	return wire.Client{
		ID: c.ID, UserID: or(c.UserID, wire.NoUser), Address: c.Address, ConsumerGroupsCount: c.ConsumerGroupsCount,
		Transport: named(c.Transport, wire.Transport(0), wire.TransportTCP, wire.TransportQUIC, wire.TransportHTTP, wire.TransportWebSocket,
			wire.TransportKafka),
	}
}

// Clients answer a request for all of them.
type Clients []Client

// ClientsOf returns the JSON form of a reply.
func ClientsOf(c *wire.Clients) Clients { return each(c.Clients, clientOf) }

// Reply converts it back to the protocol's reply.
func (c Clients) Reply() wire.Reply { return &wire.Clients{Clients: each(c, (*Client).wire)} }

// Membership of a client in a consumer group.
type Membership struct {
	StreamID uint32 `json:"stream_id"`
	TopicID  uint32 `json:"topic_id"`
	GroupID  uint32 `json:"group_id"`
}

// ClientDetails answer a request for one client.
type ClientDetails struct {
	Client
	ConsumerGroups []Membership `json:"consumer_groups"`
}

// ClientDetailsOf returns the JSON form of a reply.
func ClientDetailsOf(c *wire.ClientDetails) ClientDetails {
	return ClientDetails{clientOf(&c.Client), each(c.Groups, func(m *wire.Membership) Membership { return Membership(*m) })}
}

// Reply converts it back to the protocol's reply.
func (c ClientDetails) Reply() wire.Reply {
	return &wire.ClientDetails{Client: c.wire(), Groups: each(c.ConsumerGroups, func(m *Membership) wire.Membership {
		return wire.Membership(*m)
	})}
}

// Endpoints are the ports of a node; 0 = it does not listen there.
type Endpoints struct {
	TCP       uint16 `json:"tcp"`
	QUIC      uint16 `json:"quic"`
	HTTP      uint16 `json:"http"`
	WebSocket uint16 `json:"websocket"`
}

// Node is one of a cluster.
type Node struct {
	ReplicaID uint8     `json:"replica_id"`
	Name      string    `json:"name"`
	IP        string    `json:"ip"`
	Endpoints Endpoints `json:"endpoints"`
	Role      string    `json:"role"`
	Status    string    `json:"status"`
}

// Roster answers a request for the nodes of the cluster.
type Roster struct {
	Name  string `json:"name"`
	Nodes []Node `json:"nodes"`
	// HTTPScheme is that of the answering node's own listener, which a proxy may hide.
	HTTPScheme string `json:"http_scheme,omitempty"`
}

// RosterOf returns the JSON form of a reply.
func RosterOf(r *wire.Roster) Roster {
	nodes := make([]Node, len(r.Nodes))
	for i, n := range r.Nodes { // a roster is in the order of replica ids, which have no gaps
		nodes[i] = Node{uint8(i), n.Name, n.IP, Endpoints{n.TCP, n.QUIC, n.HTTP, n.WebSocket}, n.Role.String(), n.Status.String()}
	}
	return Roster{Name: r.Name, Nodes: nodes}
}

// Reply converts it back to the protocol's reply.
func (r Roster) Reply() wire.Reply {
	return &wire.Roster{Name: r.Name, Nodes: each(r.Nodes, func(n *Node) wire.Node {
		e := n.Endpoints
		return wire.Node{
			Name: n.Name, IP: n.IP, TCP: e.TCP, QUIC: e.QUIC, HTTP: e.HTTP, WebSocket: e.WebSocket,
			Role: named(n.Role, wire.RoleFollower, wire.RoleLeader),
			Status: named(n.Status, wire.StatusUnreachable, wire.StatusHealthy, wire.StatusStarting, wire.StatusStopping,
				wire.StatusMaintenance),
		}
	})}
}

// OptionSpec describes an option that a stream, a topic or a user may have.
type OptionSpec struct {
	Key         string   `json:"key"`
	Kind        string   `json:"kind"`
	Default     []uint16 `json:"default_value"` // bytes, but as numbers
	Description string   `json:"description"`
	Updatable   bool     `json:"updatable"`
	Resettable  bool     `json:"resettable"`
	Secret      bool     `json:"secret"`
	ReadOnly    bool     `json:"read_only"`
	Critical    bool     `json:"critical"`
}

// OptionSpecOf returns the JSON form of an entry, without its flags.
func OptionSpecOf(o *wire.OptionSpec) OptionSpec {
	return OptionSpec{
		Key: o.Key, Kind: o.Kind.String(), Default: each(o.Default, func(b *byte) uint16 { return uint16(*b) }), Description: o.Description,
	}
}

// Catalog answers a request for the options of a scope.
type Catalog []OptionSpec

// CatalogOf returns the JSON form of a reply.
func CatalogOf(c *wire.OptionCatalog) Catalog { return each(c.Entries, OptionSpecOf) }

// Reply converts it back to the protocol's reply.
func (c Catalog) Reply() wire.Reply {
	c = slices.DeleteFunc(slices.Clone(c), func(o OptionSpec) bool { return !wireDefines(o.Key) })
	return &wire.OptionCatalog{Entries: each(c, func(o *OptionSpec) wire.OptionSpec {
		kind, _ := wire.ParseKind(o.Kind)
		return wire.OptionSpec{Key: o.Key, Kind: kind, Default: each(o.Default, func(b *uint16) byte { return byte(*b) }),
			Description: o.Description}
	})}
}

// CacheMetric is how often a partition's messages were in memory.
type CacheMetric struct {
	Hits     uint64  `json:"hits"`
	Misses   uint64  `json:"misses"`
	HitRatio float32 `json:"hit_ratio"`
}

// Stats is the response to a request for a node's statistics.
type Stats struct {
	ProcessID           uint32                 `json:"process_id"`
	CPUUsage            float32                `json:"cpu_usage"`
	TotalCPUUsage       float32                `json:"total_cpu_usage"`
	MemoryUsage         size                   `json:"memory_usage"`
	TotalMemory         size                   `json:"total_memory"`
	AvailableMemory     size                   `json:"available_memory"`
	RunTime             uint64                 `json:"run_time"`
	StartTime           uint64                 `json:"start_time"`
	ReadBytes           size                   `json:"read_bytes"`
	WrittenBytes        size                   `json:"written_bytes"`
	MessagesSizeBytes   size                   `json:"messages_size_bytes"`
	StreamsCount        uint32                 `json:"streams_count"`
	TopicsCount         uint32                 `json:"topics_count"`
	PartitionsCount     uint32                 `json:"partitions_count"`
	SegmentsCount       uint32                 `json:"segments_count"`
	MessagesCount       uint64                 `json:"messages_count"`
	ClientsCount        uint32                 `json:"clients_count"`
	ConsumerGroupsCount uint32                 `json:"consumer_groups_count"`
	Hostname            string                 `json:"hostname"`
	OSName              string                 `json:"os_name"`
	OSVersion           string                 `json:"os_version"`
	KernelVersion       string                 `json:"kernel_version"`
	ServerVersion       string                 `json:"iggy_server_version"`
	ServerSemver        *uint32                `json:"iggy_server_semver"`
	CacheMetrics        map[string]CacheMetric `json:"cache_metrics"` // by "stream-topic-partition"
	ThreadsCount        uint32                 `json:"threads_count"`
	FreeDiskSpace       size                   `json:"free_disk_space"`
	TotalDiskSpace      size                   `json:"total_disk_space"`
	OpenFilesCount      uint64                 `json:"open_files_count"`
	OpenFilesLimit      uint64                 `json:"open_files_limit"`
}

const cacheKey = "%d-%d-%d"

// StatsOf returns the JSON form of a reply.
func StatsOf(s *wire.Stats) Stats {
	v := Stats{
		s.ProcessID, s.CPUUsage, s.TotalCPUUsage, size(s.MemoryUsage), size(s.TotalMemory), size(s.AvailableMemory), s.RunTime, s.StartTime,
		size(s.ReadBytes), size(s.WrittenBytes), size(s.MessagesSizeBytes), s.StreamsCount, s.TopicsCount, s.PartitionsCount, s.SegmentsCount,
		s.MessagesCount, s.ClientsCount, s.ConsumerGroupsCount, s.Hostname, s.OSName, s.OSVersion, s.KernelVersion, s.ServerVersion,
		unless(s.ServerSemver, 0), map[string]CacheMetric{}, s.ThreadsCount, size(s.FreeDiskSpace), size(s.TotalDiskSpace), 0, 0,
	}
	for _, m := range s.CacheMetrics {
		v.CacheMetrics[fmt.Sprintf(cacheKey, m.StreamID, m.TopicID, m.PartitionID)] = CacheMetric{m.Hits, m.Misses, m.HitRatio}
	}
	return v
}

// Reply converts it back to the protocol's reply.
func (s Stats) Reply() wire.Reply {
	out := &wire.Stats{
		ProcessID: s.ProcessID, CPUUsage: s.CPUUsage, TotalCPUUsage: s.TotalCPUUsage, MemoryUsage: uint64(s.MemoryUsage),
		TotalMemory: uint64(s.TotalMemory), AvailableMemory: uint64(s.AvailableMemory), RunTime: s.RunTime, StartTime: s.StartTime,
		ReadBytes: uint64(s.ReadBytes), WrittenBytes: uint64(s.WrittenBytes), MessagesSizeBytes: uint64(s.MessagesSizeBytes),
		StreamsCount: s.StreamsCount, TopicsCount: s.TopicsCount, PartitionsCount: s.PartitionsCount, SegmentsCount: s.SegmentsCount,
		MessagesCount: s.MessagesCount, ClientsCount: s.ClientsCount, ConsumerGroupsCount: s.ConsumerGroupsCount, Hostname: s.Hostname,
		OSName: s.OSName, OSVersion: s.OSVersion, KernelVersion: s.KernelVersion, ServerVersion: s.ServerVersion,
		ServerSemver: or(s.ServerSemver, 0), ThreadsCount: s.ThreadsCount, FreeDiskSpace: uint64(s.FreeDiskSpace),
		TotalDiskSpace: uint64(s.TotalDiskSpace),
	}
	for _, key := range slices.Sorted(maps.Keys(s.CacheMetrics)) {
		m := wire.CacheMetric{Hits: s.CacheMetrics[key].Hits, Misses: s.CacheMetrics[key].Misses, HitRatio: s.CacheMetrics[key].HitRatio}
		if _, err := fmt.Sscanf(key, cacheKey, &m.StreamID, &m.TopicID, &m.PartitionID); err == nil {
			out.CacheMetrics = append(out.CacheMetrics, m)
		}
	}
	return out
}

// Snapshot asks for a diagnostic archive. Names are those of the protocol in CamelCase.
type Snapshot struct {
	Compression string   `json:"compression"`
	Types       []string `json:"snapshot_types"`
}

var compressions = map[string]wire.SnapshotCompression{
	"Stored": wire.SnapshotStored, "Deflated": wire.SnapshotDeflated, "Bzip2": wire.SnapshotBzip2, "Zstd": wire.SnapshotZstd,
	"Lzma": wire.SnapshotLzma, "Xz": wire.SnapshotXz,
}

var snapshotTypes = map[string]wire.SnapshotType{
	"FilesystemOverview": wire.SnapshotFilesystemOverview, "ProcessList": wire.SnapshotProcessList,
	"ResourceUsage": wire.SnapshotResourceUsage, "Test": wire.SnapshotTest, "ServerLogs": wire.SnapshotServerLogs,
	"ServerConfig": wire.SnapshotServerConfig, "All": wire.SnapshotAll,
}

// SnapshotOf returns the JSON form of a request.
func SnapshotOf(q *wire.GetSnapshot) Snapshot {
	return Snapshot{nameOf(compressions, q.Compression), each(q.Types, func(t *wire.SnapshotType) string { return nameOf(snapshotTypes, *t) })}
}

// Wire converts it to the protocol's request. An unknown name becomes 0.
func (s *Snapshot) Wire() *wire.GetSnapshot {
	return &wire.GetSnapshot{Compression: compressions[s.Compression],
		Types: each(s.Types, func(name *string) wire.SnapshotType { return snapshotTypes[*name] })}
}

// nameOf finds the name of a value; empty when there is none.
func nameOf[V comparable](names map[string]V, value V) string {
	for name, v := range names {
		if v == value {
			return name
		}
	}
	return ""
}
