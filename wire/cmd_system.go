package wire

// Empty is the payload of a reply that reports only success.
type Empty struct{}

// Append appends nothing.
func (*Empty) Append(dst []byte) []byte { return dst }

// Decode accepts everything.
func (*Empty) Decode([]byte) error { return nil }

// DecodeOptional decodes a payload that may be empty for "not found" or "none":
// a stream, topic, group, user, client, offset or assignment.
func DecodeOptional(payload []byte, into Reply) (found bool, err error) {
	if len(payload) == 0 {
		return false, nil
	}
	return true, into.Decode(payload)
}

// Ping keeps a connection alive (1). Reply: Empty.
type Ping struct{}

// Code is CodePing.
func (*Ping) Code() Code { return CodePing }

// Append encodes the body.
func (*Ping) Append(dst []byte) []byte { return dst }

// Decode reads the body.
func (*Ping) Decode([]byte) error { return nil }

// GetStats requests statistics of the server (10). Reply: Stats.
type GetStats struct{}

// Code is CodeGetStats.
func (*GetStats) Code() Code { return CodeGetStats }

// Append encodes the body.
func (*GetStats) Append(dst []byte) []byte { return dst }

// Decode reads the body.
func (*GetStats) Decode([]byte) error { return nil }

// CacheMetric is the cache use of one partition.
type CacheMetric struct {
	StreamID, TopicID, PartitionID uint32
	Hits, Misses                   uint64
	HitRatio                       float32
}

// Stats is the reply to GetStats. Times are in microseconds.
type Stats struct {
	ProcessID           uint32
	CPUUsage            float32
	TotalCPUUsage       float32
	MemoryUsage         uint64
	TotalMemory         uint64
	AvailableMemory     uint64
	RunTime             uint64
	StartTime           uint64
	ReadBytes           uint64
	WrittenBytes        uint64
	MessagesSizeBytes   uint64
	StreamsCount        uint32
	TopicsCount         uint32
	PartitionsCount     uint32
	SegmentsCount       uint32
	MessagesCount       uint64
	ClientsCount        uint32
	ConsumerGroupsCount uint32
	Hostname            string
	OSName              string
	OSVersion           string
	KernelVersion       string
	ServerVersion       string
	ServerSemver        uint32 // Version.Semver, 0 = none
	CacheMetrics        []CacheMetric
	ThreadsCount        uint32
	FreeDiskSpace       uint64
	TotalDiskSpace      uint64
}

// Append encodes the payload.
func (s *Stats) Append(dst []byte) []byte { return s.layout(encoder(dst)).out }

// Decode reads the payload.
func (s *Stats) Decode(src []byte) error { return s.layout(decoder(s, src)).err() }

func (s *Stats) layout(c *coder) *coder {
	c.u32(&s.ProcessID).f32(&s.CPUUsage).f32(&s.TotalCPUUsage).u64(&s.MemoryUsage, &s.TotalMemory, &s.AvailableMemory)
	c.u64(&s.RunTime, &s.StartTime, &s.ReadBytes, &s.WrittenBytes, &s.MessagesSizeBytes)
	c.u32(&s.StreamsCount, &s.TopicsCount, &s.PartitionsCount, &s.SegmentsCount)
	c.u64(&s.MessagesCount).u32(&s.ClientsCount, &s.ConsumerGroupsCount)
	c.str32(&s.Hostname, "hostname").str32(&s.OSName, "os name").str32(&s.OSVersion, "os version")
	c.str32(&s.KernelVersion, "kernel version").str32(&s.ServerVersion, "server version").u32(&s.ServerSemver)
	c.list(&s.CacheMetrics, "cache metrics", 32, func(m *CacheMetric) {
		c.u32(&m.StreamID, &m.TopicID, &m.PartitionID).u64(&m.Hits, &m.Misses).f32(&m.HitRatio)
	})
	return c.u32(&s.ThreadsCount).u64(&s.FreeDiskSpace, &s.TotalDiskSpace)
}

// SnapshotCompression is the compression method of a snapshot's files.
type SnapshotCompression uint8

// Snapshot compressions.
const (
	SnapshotStored   SnapshotCompression = 1
	SnapshotDeflated SnapshotCompression = 2
	SnapshotBzip2    SnapshotCompression = 3
	SnapshotZstd     SnapshotCompression = 4
	SnapshotLzma     SnapshotCompression = 5
	SnapshotXz       SnapshotCompression = 6
)

// SnapshotType is a part of a snapshot.
type SnapshotType uint8

// Snapshot types.
const (
	SnapshotFilesystemOverview SnapshotType = 1
	SnapshotProcessList        SnapshotType = 2
	SnapshotResourceUsage      SnapshotType = 3
	SnapshotTest               SnapshotType = 4
	SnapshotServerLogs         SnapshotType = 5
	SnapshotServerConfig       SnapshotType = 6
	SnapshotAll                SnapshotType = 100
)

// GetSnapshot requests a support archive (11). Reply: Snapshot.
type GetSnapshot struct {
	Compression SnapshotCompression
	Types       []SnapshotType // at most 255
}

// Code is CodeGetSnapshot.
func (*GetSnapshot) Code() Code { return CodeGetSnapshot }

// Append encodes the body.
func (g *GetSnapshot) Append(dst []byte) []byte { return g.layout(encoder(dst)).out }

// Decode reads the body.
func (g *GetSnapshot) Decode(src []byte) error { return g.layout(decoder(g, src)).err() }

func (g *GetSnapshot) layout(c *coder) *coder {
	types := g.Types[:min(len(g.Types), 255)]
	n := uint8(len(types))
	c.enum(&g.Compression, "snapshot compression", SnapshotStored, SnapshotXz).u8(&n)
	c.counted(&types, uint32(n), "snapshot types", 1, func(t *SnapshotType) {
		at := c.in.off
		c.u8(t)
		if *t != SnapshotAll {
			c.inRange(t, "snapshot type", SnapshotFilesystemOverview, SnapshotServerConfig, at)
		}
	})
	return c.set(&g.Types, types)
}

// Snapshot is the reply to GetSnapshot. A decoded archive aliases its input.
type Snapshot struct {
	ZIP []byte
}

// Append encodes the payload.
func (s *Snapshot) Append(dst []byte) []byte { return append(dst, s.ZIP...) }

// Decode reads the payload.
func (s *Snapshot) Decode(src []byte) error {
	s.ZIP = src
	return nil
}

// OptionScope is the kind of resource that an option catalog describes.
type OptionScope uint8

// Scopes.
const (
	ScopeTopic  OptionScope = 1
	ScopeStream OptionScope = 2
	ScopeUser   OptionScope = 3
)

// DescribeOptions requests the catalog of a scope (13). Reply: OptionCatalog.
type DescribeOptions struct {
	Scope OptionScope
}

// Code is CodeDescribeOptions.
func (*DescribeOptions) Code() Code { return CodeDescribeOptions }

// Append encodes the body.
func (d *DescribeOptions) Append(dst []byte) []byte { return d.layout(encoder(dst)).out }

// Decode reads the body.
func (d *DescribeOptions) Decode(src []byte) error { return d.layout(decoder(d, src)).err() }

func (d *DescribeOptions) layout(c *coder) *coder {
	c.u8(&d.Scope)
	if c.checking() && (d.Scope < ScopeTopic || d.Scope > ScopeUser) {
		c.in.fail = invalid("unknown options scope: "+utoa(uint64(d.Scope)), 0)
	}
	return c
}

// OptionSpec is an entry of a catalog. An empty default means none.
type OptionSpec struct {
	Key         string
	Kind        Kind
	Default     []byte
	Description string
}

// OptionCatalog is the reply to DescribeOptions.
type OptionCatalog struct {
	Entries []OptionSpec
}

// Append encodes the payload.
func (p *OptionCatalog) Append(dst []byte) []byte { return p.layout(encoder(dst)).out }

// Decode reads the payload.
func (p *OptionCatalog) Decode(src []byte) error { return p.layout(decoder(p, src)).err() }

func (p *OptionCatalog) layout(c *coder) *coder {
	return c.list(&p.Entries, "option entries", 11, func(e *OptionSpec) {
		c.name(&e.Key, "option key").u8(&e.Kind).bytes32(&e.Default, "option default").detach(&e.Default)
		c.str32(&e.Description, "option description")
	})
}

// FlushUnsavedBuffer flushes a partition to disk (102). Servers other than Whippet return ErrFeatureUnavailable.
type FlushUnsavedBuffer struct {
	Stream, Topic Identifier
	PartitionID   uint32
	Fsync         bool
}

// Code is CodeFlushUnsavedBuffer.
func (*FlushUnsavedBuffer) Code() Code { return CodeFlushUnsavedBuffer }

// Append encodes the body.
func (f *FlushUnsavedBuffer) Append(dst []byte) []byte { return f.layout(encoder(dst)).out }

// Decode reads the body.
func (f *FlushUnsavedBuffer) Decode(src []byte) error { return f.layout(decoder(f, src)).err() }

func (f *FlushUnsavedBuffer) layout(c *coder) *coder {
	return c.topicRef(&f.Stream, &f.Topic).u32(&f.PartitionID).bool(&f.Fsync)
}
