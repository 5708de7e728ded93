package wire

import "slices"

// The commands in this file address a consumer group of Kafka clients as a whole. They name topics as Kafka clients do.

// UnknownOffset stands for an offset or a lag that does not exist or could not be determined.
const UnknownOffset int64 = -1

// DescribeKafkaGroups requests one Kafka group with its members and offsets or, with an empty name, a summary of every group that the
// user may use (9037). Reply: KafkaGroups.
//
//	name str32
type DescribeKafkaGroups struct{ Name string }

// Code is CodeDescribeKafkaGroups.
func (*DescribeKafkaGroups) Code() Code { return CodeDescribeKafkaGroups }

// Append encodes the body.
func (d *DescribeKafkaGroups) Append(dst []byte) []byte { return appendStr32(dst, d.Name) }

// Decode reads the body.
func (d *DescribeKafkaGroups) Decode(src []byte) error {
	r := reader{b: src}
	d.Name = r.str32("group name")
	return r.err()
}

// KafkaGroups is the reply to DescribeKafkaGroups.
//
//	incomplete u8, count u32 and the groups, sorted by name; if any offset is blocked or left, blocked u64 for each offset;
//	if any is left, left u8 for each offset
type KafkaGroups struct {
	// Incomplete means that a coordinator could not be reached, and its groups are missing.
	Incomplete bool
	Groups     []KafkaGroupDetails
}

// KafkaGroupDetails is a Kafka group on all of its topics that the user may poll. A summary has neither Members nor Offsets.
//
//	name, type, state, protocol type, assignor and coordinator str32, members count u32, lag i64,
//	and lists of topics str32, members and offsets
type KafkaGroupDetails struct {
	Name         string
	Type         string // "classic", or "consumer" if the server assigns the partitions (KIP-848)
	State        string // Empty, Stable; PreparingRebalance, CompletingRebalance (classic); Assigning, Reconciling (consumer)
	ProtocolType string // "consumer" for consumers; empty if the group has never had a member
	Assignor     string // empty without members, and while a classic group rebalances
	Coordinator  string // the name of the node
	MembersCount uint32
	Lag          int64 // in messages, of the committed offsets; UnknownOffset if one's partition is unavailable, or no partition has one
	Topics       []string
	Members      []KafkaGroupMember
	// Offsets has the partitions that have a committed offset or are assigned to a member, sorted by topic and partition.
	Offsets []KafkaGroupOffset
}

// KafkaGroupMember is a member of a Kafka group.
//
//	id, type, instance id, client id and host str32, list of assigned partitions
type KafkaGroupMember struct {
	ID             string
	Type           string // the member's group.protocol; a group of type "consumer" may have "classic" members
	InstanceID     string // empty unless the member is static
	ClientID, Host string
	Assignment     []KafkaPartitions // empty while a classic group rebalances
}

// KafkaPartitions names partitions of a topic. In a request, no partitions means all.
//
//	topic str32, count u32, partition u32...
type KafkaPartitions struct {
	Topic      string
	Partitions []uint32
}

// KafkaGroupOffset is the position of a Kafka group in a partition.
//
//	topic str32, stream u32, topic u32, partition u32, committed i64, start i64, end i64, waiting u64, member id str32
type KafkaGroupOffset struct {
	Topic                          string
	StreamID, TopicID, PartitionID uint32
	// Committed is the offset of the next message to read, or UnknownOffset. It is below Start if unread messages have been deleted.
	Committed int64
	// Start and End are the log start and the offset that the next message will get, or UnknownOffset if the partition is unavailable.
	Start, End int64
	Waiting    uint64 // microseconds since the next message was appended; 0 = there is none
	MemberID   string // empty if the partition is not assigned
	// Blocked is the part of the lag that a read_committed consumer cannot read until an open transaction ends. Servers before 0.6.0
	// report none, and leave it out of End.
	Blocked uint64
	// Left means that the group has members, none of which subscribes to the topic. The lag then counts in no total. Servers before 0.7.0
	// do not report it.
	Left bool
}

// Lag returns the number of retained messages that the group has not committed. It is UnknownOffset if the partition is unavailable, or
// has no committed offset.
func (o *KafkaGroupOffset) Lag() int64 {
	if o.End == UnknownOffset || o.Committed == UnknownOffset {
		return UnknownOffset
	}
	return max(0, o.End-max(o.Start, o.Committed))
}

// Append encodes the payload.
func (g *KafkaGroups) Append(dst []byte) []byte {
	dst = appendEach(appendBool(dst, g.Incomplete), g.Groups, func(dst []byte, g KafkaGroupDetails) []byte {
		dst = le.AppendUint32(appendTexts(dst, g.Name, g.Type, g.State, g.ProtocolType, g.Assignor, g.Coordinator), g.MembersCount)
		dst = appendEach(appendI64(dst, g.Lag), g.Topics, appendStr32)
		dst = appendEach(dst, g.Members, func(dst []byte, m KafkaGroupMember) []byte {
			return appendKafkaPartitions(appendTexts(dst, m.ID, m.Type, m.InstanceID, m.ClientID, m.Host), m.Assignment)
		})
		return appendEach(dst, g.Offsets, func(dst []byte, o KafkaGroupOffset) []byte {
			dst = le.AppendUint32(le.AppendUint32(le.AppendUint32(appendStr32(dst, o.Topic), o.StreamID), o.TopicID), o.PartitionID)
			return appendStr32(le.AppendUint64(appendI64(appendI64(appendI64(dst, o.Committed), o.Start), o.End), o.Waiting), o.MemberID)
		})
	})
	anyLeft := slices.ContainsFunc(g.Groups, hasLeftOffset)
	if !anyLeft && !slices.ContainsFunc(g.Groups, hasBlockedOffset) {
		return dst
	}
	for _, group := range g.Groups {
		for _, o := range group.Offsets {
			dst = le.AppendUint64(dst, o.Blocked)
		}
	}
	if !anyLeft {
		return dst
	}
	for _, group := range g.Groups {
		for _, o := range group.Offsets {
			dst = appendBool(dst, o.Left)
		}
	}
	return dst
}

func hasLeftOffset(g KafkaGroupDetails) bool {
	return slices.ContainsFunc(g.Offsets, func(o KafkaGroupOffset) bool { return o.Left })
}

func hasBlockedOffset(g KafkaGroupDetails) bool {
	return slices.ContainsFunc(g.Offsets, func(o KafkaGroupOffset) bool { return o.Blocked > 0 })
}

// Decode reads the payload.
func (g *KafkaGroups) Decode(src []byte) error {
	r := reader{b: src}
	member := func() KafkaGroupMember {
		return KafkaGroupMember{
			r.str32("member id"), r.str32("member type"), r.str32("instance id"), r.str32("client id"), r.str32("host"), r.kafkaPartitions(),
		}
	}
	offset := func() KafkaGroupOffset {
		return KafkaGroupOffset{
			r.str32("topic name"), r.u32(), r.u32(), r.u32(), int64(r.u64()), int64(r.u64()), int64(r.u64()), r.u64(), r.str32("member id"),
			0, false,
		}
	}
	*g = KafkaGroups{r.bool(), readEach(&r, "groups", 48, func() KafkaGroupDetails {
		return KafkaGroupDetails{
			r.str32("group name"), r.str32("group type"), r.str32("group state"), r.str32("protocol type"), r.str32("assignor"),
			r.str32("node name"), r.u32(),
			int64(r.u64()), r.texts("topic names"), readEach(&r, "members", 24, member), readEach(&r, "offsets", 52, offset),
		}
	})}
	if r.left() < 8 {
		return r.err()
	}
	for _, group := range g.Groups {
		for i := range group.Offsets {
			group.Offsets[i].Blocked = r.u64()
		}
	}
	if r.left() == 0 {
		return r.err()
	}
	for _, group := range g.Groups {
		for i := range group.Offsets {
			group.Offsets[i].Left = r.bool()
		}
	}
	return r.err()
}

// SeekTarget says where SeekKafkaGroup moves a group.
type SeekTarget uint8

// The targets of a seek. An offset below the log start becomes the log start. One past the end is refused if the request names it, and
// otherwise becomes the end.
const (
	SeekStart   SeekTarget = iota + 1 // the log start
	SeekEnd                           // the end, so that only new messages are read
	SeekTime                          // the first record whose timestamp is at least Value (microseconds since 1970), or else the end
	SeekOffset                        // the offset Value
	SeekShift                         // the committed offset plus Value; partitions without a committed offset stay so
	SeekGroup                         // the committed offsets of the group Source
	SeekOffsets                       // those in Offsets
)

// SeekKafkaGroup commits offsets of a Kafka group without members, all or none, and creates the group if necessary (9038). Reply:
// KafkaGroupChange.
//
//	name str32, dry run u8, target u8, value i64, source str32, list of partitions, list of (topic str32, partition u32, offset i64)
type SeekKafkaGroup struct {
	Name string
	// DryRun only computes the offsets. It also works while the group has members.
	DryRun bool
	To     SeekTarget
	Value  int64
	Source string
	// Topics limits the seek. The default is all partitions of the group's topics, or all that Source or Offsets has.
	Topics  []KafkaPartitions
	Offsets []KafkaPosition
}

// KafkaPosition is the offset of the next message to read in a partition.
type KafkaPosition struct {
	Topic       string
	PartitionID uint32
	Offset      int64
}

// Code is CodeSeekKafkaGroup.
func (*SeekKafkaGroup) Code() Code { return CodeSeekKafkaGroup }

// Append encodes the body.
func (s *SeekKafkaGroup) Append(dst []byte) []byte {
	dst = appendI64(append(appendBool(appendStr32(dst, s.Name), s.DryRun), byte(s.To)), s.Value)
	return appendEach(appendKafkaPartitions(appendStr32(dst, s.Source), s.Topics), s.Offsets, appendKafkaPosition)
}

// Decode reads the body.
func (s *SeekKafkaGroup) Decode(src []byte) error {
	r := reader{b: src}
	*s = SeekKafkaGroup{
		r.str32("group name"), r.bool(), SeekTarget(r.u8()), int64(r.u64()), r.str32("source group"), r.kafkaPartitions(),
		readEach(&r, "offsets", 16, r.kafkaPosition),
	}
	return r.err()
}

// RemoveKafkaGroup deletes a Kafka group without members, or only some of its offsets (9039). Reply: KafkaGroupChange.
//
//	name str32, offsets only u8, list of partitions
type RemoveKafkaGroup struct {
	Name string
	// OffsetsOnly deletes the offsets in Topics, and keeps the group. It may have members, unless they subscribe to one of these topics.
	OffsetsOnly bool
	Topics      []KafkaPartitions
}

// Code is CodeRemoveKafkaGroup.
func (*RemoveKafkaGroup) Code() Code { return CodeRemoveKafkaGroup }

// Append encodes the body.
func (d *RemoveKafkaGroup) Append(dst []byte) []byte {
	return appendKafkaPartitions(appendBool(appendStr32(dst, d.Name), d.OffsetsOnly), d.Topics)
}

// Decode reads the body.
func (d *RemoveKafkaGroup) Decode(src []byte) error {
	r := reader{b: src}
	*d = RemoveKafkaGroup{r.str32("group name"), r.bool(), r.kafkaPartitions()}
	return r.err()
}

// KafkaGroupChange is the reply to SeekKafkaGroup and RemoveKafkaGroup.
//
//	status u32, reason str32, members count u32, list of (topic str32, partition u32, offset i64, previous offset i64, clamped u8)
type KafkaGroupChange struct {
	// Status is not 0 if the request was refused and nothing has changed. Reason then names the group, topic or partition at fault.
	Status       ErrorCode
	Reason       string
	MembersCount uint32
	Offsets      []KafkaOffsetChange
}

// KafkaOffsetChange is the new position of a group in a partition. The offset of a deletion is UnknownOffset.
type KafkaOffsetChange struct {
	KafkaPosition

	Previous int64 // or UnknownOffset
	Clamped  bool  // the target was before the log start or past the end
}

// Err returns a [*Refusal] if the request was refused.
func (c *KafkaGroupChange) Err() error {
	if c.Status == 0 {
		return nil
	}
	return &Refusal{Code: c.Status, Reason: c.Reason}
}

// Append encodes the payload.
func (c *KafkaGroupChange) Append(dst []byte) []byte {
	dst = le.AppendUint32(appendStr32(le.AppendUint32(dst, uint32(c.Status)), c.Reason), c.MembersCount)
	return appendEach(dst, c.Offsets, func(dst []byte, o KafkaOffsetChange) []byte {
		return appendBool(appendI64(appendKafkaPosition(dst, o.KafkaPosition), o.Previous), o.Clamped)
	})
}

// Decode reads the payload.
func (c *KafkaGroupChange) Decode(src []byte) error {
	r := reader{b: src}
	*c = KafkaGroupChange{ErrorCode(r.u32()), r.str32("reason"), r.u32(), readEach(&r, "offsets", 25, func() KafkaOffsetChange {
		return KafkaOffsetChange{r.kafkaPosition(), int64(r.u64()), r.bool()}
	})}
	return r.err()
}

func appendKafkaPosition(dst []byte, p KafkaPosition) []byte {
	return appendI64(le.AppendUint32(appendStr32(dst, p.Topic), p.PartitionID), p.Offset)
}

func (r *reader) kafkaPosition() KafkaPosition {
	return KafkaPosition{r.str32("topic name"), r.u32(), int64(r.u64())}
}

func appendKafkaPartitions(dst []byte, topics []KafkaPartitions) []byte {
	return appendEach(dst, topics, func(dst []byte, t KafkaPartitions) []byte {
		return appendEach(appendStr32(dst, t.Topic), t.Partitions, le.AppendUint32)
	})
}

func (r *reader) kafkaPartitions() []KafkaPartitions {
	return readEach(r, "topics", 8, func() KafkaPartitions {
		return KafkaPartitions{r.str32("topic name"), readEach(r, "partitions", 4, r.u32)}
	})
}

func appendI64(dst []byte, v int64) []byte { return le.AppendUint64(dst, uint64(v)) }

// appendTexts appends each text as a str32, without a count.
func appendTexts(dst []byte, texts ...string) []byte {
	for _, s := range texts {
		dst = appendStr32(dst, s)
	}
	return dst
}

// texts reads a count u32 and that many str32.
func (r *reader) texts(what string) []string {
	return readEach(r, what, 4, func() string { return r.str32(what) })
}

// appendEach appends a count u32 and the elements.
func appendEach[T any](dst []byte, list []T, element func([]byte, T) []byte) []byte {
	dst = le.AppendUint32(dst, uint32(len(list)))
	for _, v := range list {
		dst = element(dst, v)
	}
	return dst
}

// readEach reads what appendEach wrote. An element takes at least size bytes.
func readEach[T any](r *reader, what string, size int, element func() T) (list []T) {
	for range r.count(what, size) {
		list = append(list, element())
	}
	return list
}
