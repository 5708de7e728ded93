package wire

// GetNodeActivity requests the metrics of all nodes (9013). Reply: NodeActivities.
type GetNodeActivity struct{}

// Code is CodeGetNodeActivity.
func (*GetNodeActivity) Code() Code { return CodeGetNodeActivity }

// Append encodes the body, which is empty.
func (*GetNodeActivity) Append(dst []byte) []byte { return dst }

// Decode reads the body.
func (*GetNodeActivity) Decode([]byte) error { return nil }

// NodeFigures holds the metrics of a node. Counters start at zero when the node starts.
//
//	received messages u64, received bytes u64, delivered messages u64, delivered bytes u64, processor time u64, memory u64,
//	free disk u64, disk u64, primaries u32, sessions u32, disk is full u8, count u32 and the sends u64
type NodeFigures struct {
	// The Received fields count messages that clients sent to the node, and the Delivered fields those that it served to consumers.
	ReceivedMessages, ReceivedBytes, DeliveredMessages, DeliveredBytes uint64

	CPU            uint64 // microseconds of processor time
	Memory         uint64 // bytes that the process uses
	DiskFree, Disk uint64 // bytes on the data volume; 0 = unknown
	Primaries      uint32 // partitions that it leads
	Sessions       uint32 // authenticated connections
	DiskFull       bool   // sends are rejected for lack of disk space
	// Sends is a cumulative histogram of the latency of sends and of Kafka's Produce requests: Sends[i] counts those that took up to
	// SendBound(i), and the last element counts all.
	Sends []uint64
}

// SendBound returns the upper bound of a bucket of NodeFigures.Sends, in microseconds.
func SendBound(i int) uint64 { return 32 << i }

// Append encodes the metrics.
func (f *NodeFigures) Append(dst []byte) []byte { return f.layout(encoder(dst)).out }

// Decode reads the metrics.
func (f *NodeFigures) Decode(src []byte) error { return f.layout(decoder(f, src)).err() }

func (f *NodeFigures) layout(c *coder) *coder {
	c.u64(&f.ReceivedMessages, &f.ReceivedBytes, &f.DeliveredMessages, &f.DeliveredBytes, &f.CPU, &f.Memory, &f.DiskFree, &f.Disk)
	return c.u32(&f.Primaries, &f.Sessions).bool(&f.DiskFull).u64s(&f.Sends, "sends")
}

// NodeActivity is a node with its metrics.
//
//	name str32, role u8, reachable u8, starts u64, has metrics u8, and if so their length u32 and the metrics
type NodeActivity struct {
	NodeState

	Figures *NodeFigures // nil = the node did not respond
}

// NodeActivities is the reply to GetNodeActivity: the index u32 of the responding node, then count u32 and the nodes in roster order.
type NodeActivities struct {
	Answering uint32
	Nodes     []NodeActivity
}

// Append encodes the payload.
func (a *NodeActivities) Append(dst []byte) []byte { return a.layout(encoder(dst)).out }

// Decode reads the payload.
func (a *NodeActivities) Decode(src []byte) error { return a.layout(decoder(a, src)).err() }

func (a *NodeActivities) layout(c *coder) *coder {
	return c.u32(&a.Answering).list(&a.Nodes, "nodes", 15, func(n *NodeActivity) {
		c.nodeState(&n.NodeState)
		if !c.flagged(&n.Figures) {
			return
		}
		if c.decoding { // the offsets in errors count from the start of the figures
			c.in.setErr(n.Figures.Decode(c.in.bytes32("figures")))
		} else {
			c.out = appendSized(c.out, n.Figures.Append)
		}
	})
}

// GetTopicActivity requests the metrics of the topics on which the user has any permission (9014). Reply: TopicActivities.
type GetTopicActivity struct{}

// Code is CodeGetTopicActivity.
func (*GetTopicActivity) Code() Code { return CodeGetTopicActivity }

// Append encodes the body, which is empty.
func (*GetTopicActivity) Append(dst []byte) []byte { return dst }

// Decode reads the body.
func (*GetTopicActivity) Decode([]byte) error { return nil }

// TopicActivities is the reply to GetTopicActivity: count u32 and the streams, then LagUnknown u8, which older servers omit.
type TopicActivities struct {
	Streams []StreamActivity
}

// StreamActivity is a stream with its topics.
//
//	id u32, name str32, count u32 and the topics
type StreamActivity struct {
	ID     uint32
	Name   string
	Topics []TopicActivity
}

// TopicActivity is a topic with its metrics.
//
//	id u32, name str32, count u32 and the primaries u32, readable u8, messages u64, bytes u64, appended u64, count u32 and the groups
type TopicActivity struct {
	ID   uint32
	Name string
	// Primaries lists the primary of each partition, as far as the responding node knows, as an index into the roster or NoNode.
	Primaries []uint32
	// Readable is true if the user may read the topic. The fields below are set only then.
	Readable        bool
	Messages, Bytes uint64 // currently retained
	Appended        uint64 // total number of messages ever appended
	// Groups has Iggy's groups, and then those of Kafka clients. One of each may have the same name.
	Groups []GroupActivity
	// LagUnknown means that Kafka groups may be missing, because a coordinator could not be reached.
	LagUnknown bool
}

// GroupActivity is the lag of a consumer group, in messages.
//
//	name str32, behind u64
type GroupActivity struct {
	Name   string
	Behind uint64
}

// Append encodes the payload.
func (a *TopicActivities) Append(dst []byte) []byte { return a.layout(encoder(dst)).out }

// Decode reads the payload.
func (a *TopicActivities) Decode(src []byte) error { return a.layout(decoder(a, src)).err() }

func (a *TopicActivities) layout(c *coder) *coder {
	lagUnknown := false
	c.list(&a.Streams, "streams", 12, func(s *StreamActivity) {
		c.u32(&s.ID).str32(&s.Name, "stream name").list(&s.Topics, "topics", 41, func(t *TopicActivity) {
			c.u32(&t.ID).str32(&t.Name, "topic name").u32s(&t.Primaries, "primaries")
			c.bool(&t.Readable).u64(&t.Messages, &t.Bytes, &t.Appended)
			c.list(&t.Groups, "groups", 12, func(g *GroupActivity) { c.str32(&g.Name, "group name").u64(&g.Behind) })
			lagUnknown = lagUnknown || t.LagUnknown
		})
	})
	if c.optional(true) {
		c.bool(&lagUnknown)
	}
	for _, s := range a.Streams {
		for i := range s.Topics {
			c.set(&s.Topics[i].LagUnknown, lagUnknown)
		}
	}
	return c
}
