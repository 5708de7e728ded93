package wire

// GetConsumerGroup requests a group (600). Reply: GroupDetails, or an empty payload.
type GetConsumerGroup struct {
	Stream, Topic, Group Identifier
}

// Code is CodeGetConsumerGroup.
func (*GetConsumerGroup) Code() Code { return CodeGetConsumerGroup }

// Append encodes the body.
func (q *GetConsumerGroup) Append(dst []byte) []byte { return q.layout(encoder(dst)).out }

// Decode reads the body.
func (q *GetConsumerGroup) Decode(src []byte) error { return q.layout(decoder(q, src)).err() }

func (q *GetConsumerGroup) layout(c *coder) *coder {
	return c.topicRef(&q.Stream, &q.Topic).ident(&q.Group, "group id")
}

// GetConsumerGroups requests the groups of a topic (601). Reply: Groups.
type GetConsumerGroups struct {
	Stream, Topic Identifier
}

// Code is CodeGetConsumerGroups.
func (*GetConsumerGroups) Code() Code { return CodeGetConsumerGroups }

// Append encodes the body.
func (c *GetConsumerGroups) Append(dst []byte) []byte { return (*GetTopic)(c).Append(dst) }

// Decode reads the body.
func (c *GetConsumerGroups) Decode(src []byte) error { return (*GetTopic)(c).Decode(src) }

// DeleteConsumerGroup deletes a group (603). Reply: Empty.
type DeleteConsumerGroup struct {
	Stream, Topic, Group Identifier
}

// Code is CodeDeleteConsumerGroup.
func (*DeleteConsumerGroup) Code() Code { return CodeDeleteConsumerGroup }

// Append encodes the body.
func (c *DeleteConsumerGroup) Append(dst []byte) []byte { return (*GetConsumerGroup)(c).Append(dst) }

// Decode reads the body.
func (c *DeleteConsumerGroup) Decode(src []byte) error { return (*GetConsumerGroup)(c).Decode(src) }

// JoinConsumerGroup adds the session to a group (604). Reply: Empty.
type JoinConsumerGroup struct {
	Stream, Topic, Group Identifier
}

// Code is CodeJoinConsumerGroup.
func (*JoinConsumerGroup) Code() Code { return CodeJoinConsumerGroup }

// Append encodes the body.
func (c *JoinConsumerGroup) Append(dst []byte) []byte { return (*GetConsumerGroup)(c).Append(dst) }

// Decode reads the body.
func (c *JoinConsumerGroup) Decode(src []byte) error { return (*GetConsumerGroup)(c).Decode(src) }

// LeaveConsumerGroup removes the session from a group (605). Reply: Empty.
type LeaveConsumerGroup struct {
	Stream, Topic, Group Identifier
}

// Code is CodeLeaveConsumerGroup.
func (*LeaveConsumerGroup) Code() Code { return CodeLeaveConsumerGroup }

// Append encodes the body.
func (c *LeaveConsumerGroup) Append(dst []byte) []byte { return (*GetConsumerGroup)(c).Append(dst) }

// Decode reads the body.
func (c *LeaveConsumerGroup) Decode(src []byte) error { return (*GetConsumerGroup)(c).Decode(src) }

// SyncConsumerGroup requests the partitions of this member (606). Reply: GroupAssignment, or an empty payload when the session is not a
// member.
type SyncConsumerGroup struct {
	Stream, Topic, Group Identifier
}

// Code is CodeSyncConsumerGroup.
func (*SyncConsumerGroup) Code() Code { return CodeSyncConsumerGroup }

// Append encodes the body.
func (c *SyncConsumerGroup) Append(dst []byte) []byte { return (*GetConsumerGroup)(c).Append(dst) }

// Decode reads the body.
func (c *SyncConsumerGroup) Decode(src []byte) error { return (*GetConsumerGroup)(c).Decode(src) }

// CreateConsumerGroup creates a group (602). Reply: GroupDetails without members.
type CreateConsumerGroup struct {
	Stream, Topic Identifier
	Name          string
}

// Code is CodeCreateConsumerGroup.
func (*CreateConsumerGroup) Code() Code { return CodeCreateConsumerGroup }

// Append encodes the body.
func (q *CreateConsumerGroup) Append(dst []byte) []byte { return q.layout(encoder(dst)).out }

// Decode reads the body.
func (q *CreateConsumerGroup) Decode(src []byte) error { return q.layout(decoder(q, src)).err() }

func (q *CreateConsumerGroup) layout(c *coder) *coder {
	return c.topicRef(&q.Stream, &q.Topic).name(&q.Name, "group name")
}

// Group is a consumer group entry.
type Group struct {
	ID              uint32
	PartitionsCount uint32
	MembersCount    uint32
	Name            string
}

// Append encodes the entry.
func (g *Group) Append(dst []byte) []byte { return g.layout(encoder(dst)).out }

func (g *Group) layout(c *coder) *coder {
	return c.u32(&g.ID, &g.PartitionsCount, &g.MembersCount).name(&g.Name, "group name")
}

// Member is a member of a group. Its id is the server's own small number, not
// the client id.
type Member struct {
	ID         uint32
	Partitions []uint32
}

// GroupDetails is the reply to GetConsumerGroup and CreateConsumerGroup. Encoding writes the number of Members as MembersCount.
type GroupDetails struct {
	Group
	Members []Member
}

// Append encodes the payload.
func (g *GroupDetails) Append(dst []byte) []byte { return g.layout(encoder(dst)).out }

// Decode reads the payload.
func (g *GroupDetails) Decode(src []byte) error { return g.layout(decoder(g, src)).err() }

func (g *GroupDetails) layout(c *coder) *coder {
	head := g.Group
	head.MembersCount = uint32(len(g.Members))
	head.layout(c)
	return c.set(&g.Group, head).counted(&g.Members, head.MembersCount, "members", 8, func(m *Member) {
		c.u32(&m.ID).u32s(&m.Partitions, "member partitions")
	})
}

// Groups is the reply to GetConsumerGroups.
type Groups struct {
	Groups []Group
}

// Append encodes the payload.
func (g *Groups) Append(dst []byte) []byte { return g.layout(encoder(dst)).out }

// Decode reads the payload.
func (g *Groups) Decode(src []byte) error { return g.layout(decoder(g, src)).err() }

func (g *Groups) layout(c *coder) *coder {
	return c.untilEnd(&g.Groups, func(e *Group) { e.layout(c) })
}

// GroupAssignment is the reply to SyncConsumerGroup. A member may own no partition.
type GroupAssignment struct {
	Generation uint64
	Partitions []uint32
}

// Append encodes the payload.
func (g *GroupAssignment) Append(dst []byte) []byte { return g.layout(encoder(dst)).out }

// Decode reads the payload.
func (g *GroupAssignment) Decode(src []byte) error { return g.layout(decoder(g, src)).err() }

func (g *GroupAssignment) layout(c *coder) *coder {
	return c.u64(&g.Generation).u32s(&g.Partitions, "assigned partitions")
}
