package wire

import "slices"

// ExtensionVersion is the version of Whippet's protocol extension; see docs/internals/protocol/extension.md.
const ExtensionVersion uint32 = 1

// Flags of a Capabilities request.
const (
	// WantRoutingLink declares a routing link: sends for partitions led elsewhere are rejected with ErrTransientNotAccepted instead of
	// forwarded.
	WantRoutingLink uint64 = 1
	// WantFence requests the send barrier and allows several writes in flight per partition.
	WantFence uint64 = 2
	// WantCompressed allows compressed batches in poll replies, which PolledMessages.Decode rejects.
	WantCompressed uint64 = 4
)

// Flags of a CapabilitiesReply.
const (
	CanFence            uint64 = 1
	CanForward          uint64 = 2
	CanRouteBySendRight uint64 = 4
	CanTicket           uint64 = 8
	// CanAwait means that the server supports AwaitMessages and AwaitMessagesOnPrimary.
	CanAwait uint64 = 16
	// CanIdentify means that the server supports IdentifyTopic.
	CanIdentify uint64 = 32
	// CanCompress means that SendMessages may contain a compressed batch.
	CanCompress uint64 = 64
	// CanReplay means that the server remembers metadata changes of this client id. Directly after a login, it proves that a change whose
	// reply was lost with the previous connection will not be executed twice.
	CanReplay uint64 = 128
)

// Capabilities requests the server's features beyond the Iggy protocol (9000). An Apache Iggy server returns ErrInvalidCommand. Reply:
// CapabilitiesReply.
//
//	version u32 = 1, requested flags u64
type Capabilities struct {
	Version uint32
	Flags   uint64
}

// Code is CodeCapabilities.
func (*Capabilities) Code() Code { return CodeCapabilities }

// Append encodes the body.
func (c *Capabilities) Append(dst []byte) []byte {
	return le.AppendUint64(le.AppendUint32(dst, c.Version), c.Flags)
}

// Decode reads the body.
func (c *Capabilities) Decode(src []byte) error {
	r := reader{b: src}
	*c = Capabilities{Version: r.u32(), Flags: r.u64()}
	return r.err()
}

// CapabilitiesReply is the reply to Capabilities.
//
//	version u32, supported flags u64, max in flight u16, remembered requests u16, max frame size u32, cluster id u128, node name str32
type CapabilitiesReply struct {
	Version       uint32
	Flags         uint64
	MaxInFlight   uint16
	RememberedIDs uint16
	MaxFrame      uint32
	ClusterID     U128
	NodeName      string
}

// Append encodes the payload.
func (c *CapabilitiesReply) Append(dst []byte) []byte {
	dst = le.AppendUint32(dst, c.Version)
	dst = le.AppendUint64(dst, c.Flags)
	dst = le.AppendUint16(dst, c.MaxInFlight)
	dst = le.AppendUint16(dst, c.RememberedIDs)
	dst = le.AppendUint32(dst, c.MaxFrame)
	return appendStr32(AppendU128(dst, c.ClusterID), c.NodeName)
}

// Decode reads the payload.
func (c *CapabilitiesReply) Decode(src []byte) error {
	r := reader{b: src}
	*c = CapabilitiesReply{
		Version: r.u32(), Flags: r.u64(), MaxInFlight: r.u16(), RememberedIDs: r.u16(), MaxFrame: r.u32(),
		ClusterID: r.u128(), NodeName: r.str32("node name"),
	}
	return r.err()
}

// Ticket requests a short-lived token with which data links log in (9001). Reply: TicketReply.
type Ticket struct{}

// Code is CodeTicket.
func (*Ticket) Code() Code { return CodeTicket }

// Append encodes the body.
func (*Ticket) Append(dst []byte) []byte { return dst }

// Decode reads the body.
func (*Ticket) Decode([]byte) error { return nil }

// TicketReply is the reply to Ticket. The token goes into LoginRegisterWithPat.
//
//	token name, validity u64
type TicketReply struct {
	Token string
	Valid uint64 // microseconds
}

// Append encodes the payload.
func (t *TicketReply) Append(dst []byte) []byte {
	return le.AppendUint64(appendName(dst, t.Token), t.Valid)
}

// Decode reads the payload.
func (t *TicketReply) Decode(src []byte) error {
	r := reader{b: src}
	*t = TicketReply{Token: r.name("ticket"), Valid: r.u64()}
	return r.err()
}

// TransferKind selects the group whose leadership is transferred.
type TransferKind uint8

// Kinds of transfers.
const (
	TransferMetadata  TransferKind = 0
	TransferPartition TransferKind = 1
)

// TransferLeader transfers the leadership of a group to another node (9002). Stream, topic and partition are ignored for TransferMetadata.
// Reply: TransferLeaderReply.
//
//	kind u8, stream id, topic id, partition u32, target str32, keep bool
type TransferLeader struct {
	Kind          TransferKind
	Stream, Topic Identifier
	Partition     uint32
	Target        string // node name, empty = any
	Keep          bool   // make the target the preferred primary
}

// Code is CodeTransferLeader.
func (*TransferLeader) Code() Code { return CodeTransferLeader }

// Append encodes the body.
func (t *TransferLeader) Append(dst []byte) []byte {
	dst = t.Topic.Append(t.Stream.Append(append(dst, byte(t.Kind))))
	dst = appendStr32(le.AppendUint32(dst, t.Partition), t.Target)
	return appendBool(dst, t.Keep)
}

// Decode reads the body.
func (t *TransferLeader) Decode(src []byte) error {
	r := reader{b: src}
	*t = TransferLeader{
		Kind: TransferKind(r.u8()), Stream: r.ident("stream id"), Topic: r.ident("topic id"), Partition: r.u32(),
		Target: r.str32("target node"), Keep: r.bool(),
	}
	if r.fail == nil && t.Kind > TransferPartition {
		r.unknown("transfer kind", 0, byte(t.Kind))
	}
	return r.err()
}

// TransferLeaderReply is the reply to TransferLeader.
//
//	term u64, node str32
type TransferLeaderReply struct {
	Term uint64
	Node string
}

// Append encodes the payload.
func (t *TransferLeaderReply) Append(dst []byte) []byte {
	return appendStr32(le.AppendUint64(dst, t.Term), t.Node)
}

// Decode reads the payload.
func (t *TransferLeaderReply) Decode(src []byte) error {
	r := reader{b: src}
	*t = TransferLeaderReply{Term: r.u64(), Node: r.str32("node name")}
	return r.err()
}

// ClusterStatusGroups asks ClusterStatus for the groups too.
const ClusterStatusGroups uint8 = 1

// ClusterStatus requests the state of nodes and groups (9003). Reply: ClusterStatusReply.
//
//	flags u8 (1 = include groups)
type ClusterStatus struct {
	Flags uint8
}

// Code is CodeClusterStatus.
func (*ClusterStatus) Code() Code { return CodeClusterStatus }

// Append encodes the body.
func (c *ClusterStatus) Append(dst []byte) []byte { return append(dst, c.Flags) }

// Decode reads the body.
func (c *ClusterStatus) Decode(src []byte) error {
	r := reader{b: src}
	c.Flags = r.u8()
	return r.err()
}

// NodeState is a node as the responding node sees it.
//
//	name str32, role u8, reachable bool, start_counter u64
type NodeState struct {
	Name         string
	Role         NodeRole
	Reachable    bool
	StartCounter uint64
}

// NoNode stands for "no node" where a node is named by its index.
const NoNode uint32 = 1<<32 - 1

// FollowerState is the replication progress of a follower.
type FollowerState struct {
	Node  uint32 // index into ClusterStatusReply.Nodes
	Match uint64
}

// GroupState is a partition's group. Primary and Preferred are indexes into
// ClusterStatusReply.Nodes, or NoNode.
//
//	stream u32, topic u32, partition u32, primary u32, preferred u32, term u64,
//	commit u64, followers: count u32, then node u32 and match u64 each
type GroupState struct {
	StreamID, TopicID, PartitionID uint32
	Primary, Preferred             uint32
	Term, Commit                   uint64
	Followers                      []FollowerState
}

// MemoryAccount is one of the responding node's memory budgets.
//
//	name str32, used u64, size u64, full u64
type MemoryAccount struct {
	Name       string
	Used, Size uint64 // bytes
	Full       uint64 // how often a request waited or was rejected because the budget was exhausted
}

// ClusterStatusReply is the reply to ClusterStatus. It consists of these lists, each preceded by its count u32: the nodes; the groups
// (empty unless requested); the memory accounts; the number of messages u64 in each group's partition; and, if groups were requested, the
// condition str32 that each node reports. Older servers omit the last lists.
type ClusterStatusReply struct {
	Nodes    []NodeState
	Groups   []GroupState
	Memory   []MemoryAccount
	Messages []uint64 // in the order of Groups
	// Conditions has an element for each of Nodes: NodeReady, the reason why the node is not ready, or "" if it did not report.
	Conditions []string
}

// NodeReady is the condition of a node whose replicas are all intact and caught up.
const NodeReady = "ready"

// NodeWaitingToStop follows the condition of a node that was told to stop, but cannot be spared yet. The reason comes after it.
const NodeWaitingToStop = ", waiting to stop: "

// Append encodes the payload.
func (c *ClusterStatusReply) Append(dst []byte) []byte {
	dst = le.AppendUint32(dst, uint32(len(c.Nodes)))
	for i := range c.Nodes {
		n := &c.Nodes[i]
		dst = appendBool(append(appendStr32(dst, n.Name), byte(n.Role)), n.Reachable)
		dst = le.AppendUint64(dst, n.StartCounter)
	}
	dst = le.AppendUint32(dst, uint32(len(c.Groups)))
	for i := range c.Groups {
		g := &c.Groups[i]
		for _, v := range [...]uint32{g.StreamID, g.TopicID, g.PartitionID, g.Primary, g.Preferred} {
			dst = le.AppendUint32(dst, v)
		}
		dst = le.AppendUint64(le.AppendUint64(dst, g.Term), g.Commit)
		dst = le.AppendUint32(dst, uint32(len(g.Followers)))
		for _, f := range g.Followers {
			dst = le.AppendUint64(le.AppendUint32(dst, f.Node), f.Match)
		}
	}
	dst = le.AppendUint32(dst, uint32(len(c.Memory)))
	for _, a := range c.Memory {
		dst = le.AppendUint64(le.AppendUint64(le.AppendUint64(appendStr32(dst, a.Name), a.Used), a.Size), a.Full)
	}
	dst = le.AppendUint32(dst, uint32(len(c.Messages)))
	for _, n := range c.Messages {
		dst = le.AppendUint64(dst, n)
	}
	dst = le.AppendUint32(dst, uint32(len(c.Conditions)))
	for _, text := range c.Conditions {
		dst = appendStr32(dst, text)
	}
	return dst
}

// Decode reads the payload.
func (c *ClusterStatusReply) Decode(src []byte) error {
	r := reader{b: src}
	*c = ClusterStatusReply{}
	if n := r.count("nodes", 14); n > 0 {
		c.Nodes = make([]NodeState, n)
		for i := range c.Nodes {
			c.Nodes[i] = NodeState{Name: r.str32("node name"), Role: NodeRole(r.u8()), Reachable: r.bool(), StartCounter: r.u64()}
		}
	}
	if n := r.count("groups", 40); n > 0 {
		c.Groups = make([]GroupState, n)
		for i := range c.Groups {
			g := &c.Groups[i]
			*g = GroupState{
				StreamID: r.u32(), TopicID: r.u32(), PartitionID: r.u32(), Primary: r.u32(), Preferred: r.u32(),
				Term: r.u64(), Commit: r.u64(),
			}
			if n := r.count("followers", 12); n > 0 {
				g.Followers = make([]FollowerState, n)
				for j := range g.Followers {
					g.Followers[j] = FollowerState{Node: r.u32(), Match: r.u64()}
				}
			}
		}
	}
	if r.left() < 4 {
		return r.err()
	}
	if n := r.count("memory accounts", 28); n > 0 {
		c.Memory = make([]MemoryAccount, n)
		for i := range c.Memory {
			c.Memory[i] = MemoryAccount{Name: r.str32("account name"), Used: r.u64(), Size: r.u64(), Full: r.u64()}
		}
	}
	if r.left() < 4 {
		return r.err()
	}
	if n := r.count("partitions with messages", 8); n > 0 {
		c.Messages = make([]uint64, n)
		for i := range c.Messages {
			c.Messages[i] = r.u64()
		}
	}
	if r.left() < 4 {
		return r.err()
	}
	if n := r.count("conditions", 4); n > 0 {
		c.Conditions = make([]string, n)
		for i := range c.Conditions {
			c.Conditions[i] = r.str32("condition")
		}
	}
	return r.err()
}

// GetHolders requests the consumers that keep messages of a topic from being deleted by retention or by DeleteSegments (9004). Reply:
// Holders.
//
//	stream id, topic id
type GetHolders struct {
	Stream, Topic Identifier
}

// Code is CodeGetHolders.
func (*GetHolders) Code() Code { return CodeGetHolders }

// Append encodes the body.
func (g *GetHolders) Append(dst []byte) []byte { return g.Topic.Append(g.Stream.Append(dst)) }

// Decode reads the body.
func (g *GetHolders) Decode(src []byte) error {
	r := reader{b: src}
	*g = GetHolders{Stream: r.ident("stream id"), Topic: r.ident("topic id")}
	return r.err()
}

// Holder is a consumer for which messages are retained.
//
//	partition u32, kind u8, id u32, offset u64, bytes u64
type Holder struct {
	PartitionID uint32
	Kind        ConsumerKind
	ID          uint32 // for a named consumer, XXH32 of the name
	Offset      uint64 // committed; may be OffsetBeforeFirst
	Bytes       uint64 // retained for it, and for other lagging consumers
}

// Holders is the reply to GetHolders: the holders by partition, the slowest first.
//
//	count u32, (partition u32, kind u8, consumer u32, offset u64, bytes u64)...
type Holders struct {
	Holders []Holder
}

// Append encodes the payload.
func (h *Holders) Append(dst []byte) []byte {
	dst = le.AppendUint32(dst, uint32(len(h.Holders)))
	for _, c := range h.Holders {
		dst = append(le.AppendUint32(dst, c.PartitionID), byte(c.Kind))
		dst = le.AppendUint32(dst, c.ID)
		dst = le.AppendUint64(le.AppendUint64(dst, c.Offset), c.Bytes)
	}
	return dst
}

// Decode reads the payload.
func (h *Holders) Decode(src []byte) error {
	r := reader{b: src}
	*h = Holders{}
	if n := r.count("holders", 25); n > 0 {
		h.Holders = make([]Holder, n)
		for i := range h.Holders {
			h.Holders[i] = Holder{PartitionID: r.u32(), Kind: ConsumerKind(r.u8()), ID: r.u32(), Offset: r.u64(), Bytes: r.u64()}
		}
	}
	return r.err()
}

// GetLags requests the consumer lag in a topic's partitions, starting at partition First (9005). Reply: Lags.
//
//	stream id, topic id, first partition u32, optional byte 1, 2 or 3
type GetLags struct {
	Stream, Topic Identifier
	First         uint32
	// External requests the external groups instead of the other consumers. It is a trailing byte that older servers ignore.
	External bool
	// Kafka asks in the same way for the consumer groups of Kafka clients. It overrides External.
	Kafka bool
	// OnlyFirst asks in the same way for partition First alone, so that the others need not be available. External and Kafka override it.
	// A user who may only poll gets the standalone consumers, without their names.
	OnlyFirst bool
}

// Code is CodeGetLags.
func (*GetLags) Code() Code { return CodeGetLags }

// Append encodes the body.
func (g *GetLags) Append(dst []byte) []byte {
	dst = le.AppendUint32(g.Topic.Append(g.Stream.Append(dst)), g.First)
	if g.Kafka {
		dst = append(dst, 2)
	} else if g.External {
		dst = append(dst, 1)
	} else if g.OnlyFirst {
		dst = append(dst, 3)
	}
	return dst
}

// Decode reads the body.
func (g *GetLags) Decode(src []byte) error {
	r := reader{b: src}
	*g = GetLags{Stream: r.ident("stream id"), Topic: r.ident("topic id"), First: r.u32()}
	if r.left() > 0 {
		which := r.u8()
		g.External, g.Kafka, g.OnlyFirst = which == 1, which == 2, which == 3
	}
	return r.err()
}

// Lag is the lag of a consumer in a partition.
//
//	partition u32, kind u8, id u32, next u64, end u64, waiting u64
type Lag struct {
	PartitionID uint32
	Kind        ConsumerKind
	ID          uint32 // for a named standalone consumer, XXH32 of the name
	Next        uint64 // offset of the next message to consume
	End         uint64 // offset that the partition's next message will get
	Waiting     uint64 // microseconds since the message at Next was appended; 0 = there is none
	Name        string // of a standalone consumer; "" = it has only a number, or the server does not know the name
	// Stored is true if the consumer has a committed offset. Offset is that offset, and may be OffsetBeforeFirst. It cannot be derived from
	// Next, which is never below the oldest message. Servers before cluster version 8 report neither.
	Stored bool
	Offset uint64
	// Members and Metadata are set only for a Kafka group. The metadata of its offset is reported only to users who may create backups.
	Members  uint32
	Metadata string
	// Left means that a Kafka group has members, none of which subscribes to the topic. The lag then counts in no total. Servers before
	// 0.7.0 do not report it.
	Left bool
}

// Known is false for a Kafka group without a committed offset, whose consumers may have started anywhere.
func (l *Lag) Known() bool { return l.Stored || l.Kind != ConsumerKafkaGroup }

// Messages returns the number of messages that the consumer has yet to read, including those that an open transaction blocks. It is 0 if
// that is not known.
func (l *Lag) Messages() uint64 {
	if !l.Known() {
		return 0
	}
	return l.End - min(l.Next, l.End)
}

// Lags is the reply to GetLags. It starts with the partition u32 at which to continue (0 = complete), count u32 and the lags, ordered by
// partition: those of every group, and of each standalone consumer with a committed offset in the partition. The known names of standalone
// consumers follow: count u32, then (id u32, name str32) each. The committed offsets, if any, follow: count u32, then (index of the lag
// u32, offset u64) each. Older servers omit the offsets, or both names and offsets. Last, for each lag of a Kafka group: name str32,
// members u32, metadata str32; and then, if any group has left the topic, left u8 for each lag.
type Lags struct {
	More uint32
	Lags []Lag
}

// Append encodes the payload.
func (l *Lags) Append(dst []byte) []byte {
	dst = le.AppendUint32(le.AppendUint32(dst, l.More), uint32(len(l.Lags)))
	for i := range l.Lags {
		c := &l.Lags[i]
		dst = append(le.AppendUint32(dst, c.PartitionID), byte(c.Kind))
		dst = le.AppendUint32(dst, c.ID)
		dst = le.AppendUint64(le.AppendUint64(le.AppendUint64(dst, c.Next), c.End), c.Waiting)
	}
	named := make(map[uint32]bool)
	at := len(dst)
	dst = le.AppendUint32(dst, 0)
	for i := range l.Lags {
		if c := &l.Lags[i]; c.Name != "" && c.Kind != ConsumerKafkaGroup && !named[c.ID] {
			named[c.ID] = true
			dst = appendStr32(le.AppendUint32(dst, c.ID), c.Name)
		}
	}
	le.PutUint32(dst[at:], uint32(len(named)))
	dst = l.appendStored(dst)
	for i := range l.Lags {
		if c := &l.Lags[i]; c.Kind == ConsumerKafkaGroup {
			dst = appendStr32(le.AppendUint32(appendStr32(dst, c.Name), c.Members), c.Metadata)
		}
	}
	if slices.ContainsFunc(l.Lags, func(c Lag) bool { return c.Left }) {
		for i := range l.Lags {
			dst = appendBool(dst, l.Lags[i].Left)
		}
	}
	return dst
}

func (l *Lags) appendStored(dst []byte) []byte {
	at, count := len(dst), uint32(0)
	dst = le.AppendUint32(dst, 0)
	for i := range l.Lags {
		if c := &l.Lags[i]; c.Stored {
			dst = le.AppendUint64(le.AppendUint32(dst, uint32(i)), c.Offset)
			count++
		}
	}
	if count == 0 && !slices.ContainsFunc(l.Lags, func(c Lag) bool { return c.Kind == ConsumerKafkaGroup }) {
		return dst[:at]
	}
	le.PutUint32(dst[at:], count)
	return dst
}

func (l *Lags) decodeStored(r *reader) {
	for range r.count("stored offsets", 12) {
		at := r.off
		i, offset := r.u32(), r.u64()
		if int64(i) >= int64(len(l.Lags)) {
			r.setErr(invalid("stored offset of a lag that is not in the reply", at))
			return
		}
		l.Lags[i].Stored, l.Lags[i].Offset = true, offset
	}
}

// Decode reads the payload.
func (l *Lags) Decode(src []byte) error {
	r := reader{b: src}
	*l = Lags{More: r.u32()}
	if n := r.count("lags", 33); n > 0 {
		l.Lags = make([]Lag, n)
		for i := range l.Lags {
			l.Lags[i] = Lag{PartitionID: r.u32(), Kind: ConsumerKind(r.u8()), ID: r.u32(), Next: r.u64(), End: r.u64(), Waiting: r.u64()}
		}
	}
	if r.left() < 4 {
		return r.err()
	}
	names := make(map[uint32]string)
	for range r.count("names of consumers", 8) {
		id := r.u32()
		names[id] = r.str32("consumer name")
	}
	for i := range l.Lags {
		if c := &l.Lags[i]; c.Kind != ConsumerGroup {
			c.Name = names[c.ID]
		}
	}
	if r.left() >= 4 {
		l.decodeStored(&r)
	}
	for i := range l.Lags {
		if c := &l.Lags[i]; c.Kind == ConsumerKafkaGroup {
			c.Name, c.Members, c.Metadata = r.str32("group name"), r.u32(), r.str32("offset metadata")
		}
	}
	if r.left() >= len(l.Lags) && slices.ContainsFunc(l.Lags, func(c Lag) bool { return c.Kind == ConsumerKafkaGroup }) {
		for i := range l.Lags {
			l.Lags[i].Left = r.bool()
		}
	}
	return r.err()
}

// AwaitMessages is a long poll: the server replies once there are messages to read (9006). The reply is that of a poll. It is empty after
// the wait time, or earlier if the server has reached its limit of long polls. Reply: PolledMessages.
//
// A server without this command accepts the same body as a PollMessages request.
//
//	poll, max wait u32, min bytes u32
type AwaitMessages struct {
	PollMessages
	Wait uint32 // maximum, in milliseconds
	// Least is the number of message bytes to wait for, within the wait time; 0 = any. A node that forwards the read to the partition's
	// primary ignores it.
	Least uint32
}

// Code is CodeAwaitMessages.
func (*AwaitMessages) Code() Code { return CodeAwaitMessages }

// Append encodes the body.
func (a *AwaitMessages) Append(dst []byte) []byte {
	return le.AppendUint32(le.AppendUint32(a.PollMessages.Append(dst), a.Wait), a.Least)
}

// Decode reads the body without allocating; names alias src.
func (a *AwaitMessages) Decode(src []byte) error {
	r := reader{b: src, borrow: true}
	a.read(&r)
	a.Wait, a.Least = r.u32(), r.u32()
	return r.err()
}

// AwaitMessagesOnPrimary is AwaitMessages for PollMessagesOnPrimary (9007). Reply: PolledMessages.
//
//	poll, max wait u32, min bytes u32
type AwaitMessagesOnPrimary struct {
	AwaitMessages
}

// Code is CodeAwaitMessagesOnPrimary.
func (*AwaitMessagesOnPrimary) Code() Code { return CodeAwaitMessagesOnPrimary }

// IdentifyTopic requests the details that a client needs for routing (9015). Unlike GetTopic and GetStream it does not count messages, so
// it never waits for a partition. Reply: TopicIdentity, or an empty payload if the topic does not exist.
//
//	stream id, topic id
type IdentifyTopic GetTopic

// Code is CodeIdentifyTopic.
func (*IdentifyTopic) Code() Code { return CodeIdentifyTopic }

// Append encodes the body.
func (c *IdentifyTopic) Append(dst []byte) []byte { return (*GetTopic)(c).Append(dst) }

// Decode reads the body.
func (c *IdentifyTopic) Decode(src []byte) error { return (*GetTopic)(c).Decode(src) }

// TopicIdentity is the reply to IdentifyTopic. IDs are reused, so the creation times, in microseconds, distinguish a recreated topic or
// partition from its predecessor.
//
//	stream u32, topic u32, created u64, count u32, (partition created u64)..., epoch u64
type TopicIdentity struct {
	StreamID, TopicID uint32
	CreatedAt         uint64
	Partitions        []uint64 // when each was created
}

// Append encodes the payload.
func (t *TopicIdentity) Append(dst []byte) []byte {
	dst = le.AppendUint32(le.AppendUint32(dst, t.StreamID), t.TopicID)
	dst = le.AppendUint32(le.AppendUint64(dst, t.CreatedAt), uint32(len(t.Partitions)))
	for _, created := range t.Partitions {
		dst = le.AppendUint64(dst, created)
	}
	return dst
}

// Decode reads the payload.
func (t *TopicIdentity) Decode(src []byte) error {
	r := reader{b: src}
	*t = TopicIdentity{StreamID: r.u32(), TopicID: r.u32(), CreatedAt: r.u64()}
	for range r.count("partitions", 8) {
		t.Partitions = append(t.Partitions, r.u64())
	}
	return r.err()
}
