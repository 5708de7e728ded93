package clustercmd

import (
	"fmt"

	"github.com/whippetmq/whippet/wire"
)

type clientView struct {
	ID        uint32  `json:"client_id"`
	UserID    *uint32 `json:"user_id"`
	Address   string  `json:"address"`
	Transport string  `json:"transport"`
	Groups    uint32  `json:"consumer_groups_count"`
	clientIdentityView
}

func viewClient(c wire.Client) clientView {
	v := clientView{ID: c.ID, Address: c.Address, Transport: c.Transport.String(), Groups: c.ConsumerGroupsCount}
	if c.UserID != wire.NoUser {
		v.UserID = &c.UserID
	}
	return v
}

type membershipView struct {
	Stream uint32 `json:"stream_id"`
	Topic  uint32 `json:"topic_id"`
	Group  uint32 `json:"group_id"`
}

type clientDetailsView struct {
	clientView
	Memberships []membershipView `json:"consumer_groups"`
}

func viewClientDetails(c *wire.ClientDetails) clientDetailsView {
	v := clientDetailsView{clientView: viewClient(c.Client), Memberships: []membershipView{}}
	v.Groups = uint32(len(c.Groups))
	for _, m := range c.Groups {
		v.Memberships = append(v.Memberships, membershipView{m.StreamID, m.TopicID, m.GroupID})
	}
	return v
}

type endpointsView struct {
	TCP       uint16 `json:"tcp"`
	QUIC      uint16 `json:"quic"`
	HTTP      uint16 `json:"http"`
	WebSocket uint16 `json:"websocket"`
	Kafka     uint16 `json:"kafka,omitempty"`
}

type nodeView struct {
	Name      string        `json:"name"`
	IP        string        `json:"ip"`
	Endpoints endpointsView `json:"endpoints"`
	Role      string        `json:"role"`
	Status    string        `json:"status"`
}

type clusterView struct {
	Name  string     `json:"name"`
	Nodes []nodeView `json:"nodes"`
}

func viewCluster(r *wire.Roster) clusterView {
	v := clusterView{Name: r.Name, Nodes: []nodeView{}}
	for _, n := range r.Nodes {
		v.Nodes = append(v.Nodes, nodeView{
			Name: n.Name, IP: n.IP, Endpoints: endpointsView{TCP: n.TCP, QUIC: n.QUIC, HTTP: n.HTTP, WebSocket: n.WebSocket},
			Role: n.Role.String(), Status: n.Status.String(),
		})
	}
	return v
}

// statsView are the statistics under the names of the HTTP API.
type statsView struct {
	ProcessID           uint32         `json:"process_id" toml:"process_id"`
	CPUUsage            float32        `json:"cpu_usage" toml:"cpu_usage"`
	TotalCPUUsage       float32        `json:"total_cpu_usage" toml:"total_cpu_usage"`
	MemoryUsage         uint64         `json:"memory_usage" toml:"memory_usage"`
	TotalMemory         uint64         `json:"total_memory" toml:"total_memory"`
	AvailableMemory     uint64         `json:"available_memory" toml:"available_memory"`
	RunTime             uint64         `json:"run_time" toml:"run_time"`
	StartTime           uint64         `json:"start_time" toml:"start_time"`
	ReadBytes           uint64         `json:"read_bytes" toml:"read_bytes"`
	WrittenBytes        uint64         `json:"written_bytes" toml:"written_bytes"`
	MessagesSizeBytes   uint64         `json:"messages_size_bytes" toml:"messages_size_bytes"`
	StreamsCount        uint32         `json:"streams_count" toml:"streams_count"`
	TopicsCount         uint32         `json:"topics_count" toml:"topics_count"`
	PartitionsCount     uint32         `json:"partitions_count" toml:"partitions_count"`
	SegmentsCount       uint32         `json:"segments_count" toml:"segments_count"`
	MessagesCount       uint64         `json:"messages_count" toml:"messages_count"`
	ClientsCount        uint32         `json:"clients_count" toml:"clients_count"`
	ConsumerGroupsCount uint32         `json:"consumer_groups_count" toml:"consumer_groups_count"`
	Hostname            string         `json:"hostname" toml:"hostname"`
	OSName              string         `json:"os_name" toml:"os_name"`
	OSVersion           string         `json:"os_version" toml:"os_version"`
	KernelVersion       string         `json:"kernel_version" toml:"kernel_version"`
	ServerVersion       string         `json:"iggy_server_version" toml:"iggy_server_version"`
	ServerSemver        *uint32        `json:"iggy_server_semver" toml:"iggy_server_semver,omitempty"`
	CacheMetrics        map[string]any `json:"cache_metrics" toml:"cache_metrics"`
	ThreadsCount        uint32         `json:"threads_count" toml:"threads_count"`
	FreeDiskSpace       uint64         `json:"free_disk_space" toml:"free_disk_space"`
	TotalDiskSpace      uint64         `json:"total_disk_space" toml:"total_disk_space"`

	// GroupsIncomplete is set if ConsumerGroupsCount may lack Kafka groups.
	GroupsIncomplete bool `json:"consumer_groups_incomplete,omitempty" toml:"consumer_groups_incomplete,omitempty"`
	// Memory is what other servers do not tell.
	Memory map[string]memoryView `json:"memory,omitempty" toml:"memory,omitempty"`
}

// memoryView is one account of a node's memory.
type memoryView struct {
	Used uint64 `json:"used" toml:"used"`
	Size uint64 `json:"size" toml:"size"`
	Full uint64 `json:"full" toml:"full"`
}

func viewStats(s *wire.Stats, memory []wire.MemoryAccount) statsView {
	v := statsView{
		ProcessID: s.ProcessID, CPUUsage: s.CPUUsage, TotalCPUUsage: s.TotalCPUUsage, MemoryUsage: s.MemoryUsage,
		TotalMemory: s.TotalMemory, AvailableMemory: s.AvailableMemory, RunTime: s.RunTime, StartTime: s.StartTime,
		ReadBytes: s.ReadBytes, WrittenBytes: s.WrittenBytes, MessagesSizeBytes: s.MessagesSizeBytes,
		StreamsCount: s.StreamsCount, TopicsCount: s.TopicsCount, PartitionsCount: s.PartitionsCount,
		SegmentsCount: s.SegmentsCount, MessagesCount: s.MessagesCount, ClientsCount: s.ClientsCount,
		ConsumerGroupsCount: s.ConsumerGroupsCount, Hostname: s.Hostname, OSName: s.OSName, OSVersion: s.OSVersion,
		KernelVersion: s.KernelVersion, ServerVersion: s.ServerVersion, CacheMetrics: map[string]any{},
		ThreadsCount: s.ThreadsCount, FreeDiskSpace: s.FreeDiskSpace, TotalDiskSpace: s.TotalDiskSpace,
	}
	if s.ServerSemver != 0 {
		v.ServerSemver = &s.ServerSemver
	}
	if len(memory) > 0 {
		v.Memory = map[string]memoryView{}
	}
	for _, a := range memory {
		v.Memory[a.Name] = memoryView{a.Used, a.Size, a.Full}
	}
	for _, c := range s.CacheMetrics {
		v.CacheMetrics[fmt.Sprintf("%d-%d-%d", c.StreamID, c.TopicID, c.PartitionID)] = map[string]any{
			"hits": c.Hits, "misses": c.Misses, "hit_ratio": c.HitRatio,
		}
	}
	return v
}
