package wire

// KafkaGroupRef names a consumer group of Kafka clients, and the topic that a command is about. A Kafka group can consume several topics.
//
//	stream id, topic id, name str32
type KafkaGroupRef struct {
	Stream, Topic Identifier
	Name          string
}

func (c *coder) kafkaGroupRef(g *KafkaGroupRef) *coder {
	return c.topicRef(&g.Stream, &g.Topic).str32(&g.Name, "group name")
}

// GetKafkaGroup requests the state and the members of a Kafka group (9030). Reply: KafkaGroup.
//
//	stream id, topic id, group str32
type GetKafkaGroup struct{ Group KafkaGroupRef }

// Code is CodeGetKafkaGroup.
func (*GetKafkaGroup) Code() Code { return CodeGetKafkaGroup }

// Append encodes the body.
func (g *GetKafkaGroup) Append(dst []byte) []byte { return g.layout(encoder(dst)).out }

// Decode reads the body.
func (g *GetKafkaGroup) Decode(src []byte) error { return g.layout(decoder(g, src)).err() }

func (g *GetKafkaGroup) layout(c *coder) *coder { return c.kafkaGroupRef(&g.Group) }

// KafkaGroup is the reply to GetKafkaGroup.
//
//	state str32, count u32, (member id str32, client id str32, host str32, count u32, partition u32...)...
type KafkaGroup struct {
	State   string // as in [KafkaGroupDetails]
	Members []KafkaMember
}

// KafkaMember is a member of a Kafka group.
type KafkaMember struct {
	ID, ClientID, Host string
	// Partitions are those of the topic that are assigned to the member; none while the group rebalances.
	Partitions []uint32
}

// Append encodes the payload.
func (g *KafkaGroup) Append(dst []byte) []byte { return g.layout(encoder(dst)).out }

// Decode reads the payload.
func (g *KafkaGroup) Decode(src []byte) error { return g.layout(decoder(g, src)).err() }

func (g *KafkaGroup) layout(c *coder) *coder {
	return c.str32(&g.State, "group state").list(&g.Members, "members", 16, func(m *KafkaMember) {
		c.str32(&m.ID, "member id").str32(&m.ClientID, "client id").str32(&m.Host, "host").u32s(&m.Partitions, "partitions")
	})
}

// KafkaOffset is the position of a Kafka group in a partition.
type KafkaOffset struct {
	PartitionID uint32
	Next        uint64 // the offset of the next message to read
}

// SetKafkaOffsets commits offsets of a Kafka group, all or none, and creates the group if necessary (9031). It fails with
// ErrConsumerGroupPartitionNotOwned while the group has members. The reply is empty.
//
//	stream id, topic id, group str32, count u32, (partition u32, next offset u64)...
type SetKafkaOffsets struct {
	Group   KafkaGroupRef
	Offsets []KafkaOffset
}

// Code is CodeSetKafkaOffsets.
func (*SetKafkaOffsets) Code() Code { return CodeSetKafkaOffsets }

// Append encodes the body.
func (s *SetKafkaOffsets) Append(dst []byte) []byte { return s.layout(encoder(dst)).out }

// Decode reads the body.
func (s *SetKafkaOffsets) Decode(src []byte) error { return s.layout(decoder(s, src)).err() }

func (s *SetKafkaOffsets) layout(c *coder) *coder {
	return c.kafkaGroupRef(&s.Group).list(&s.Offsets, "offsets", 12, func(o *KafkaOffset) { c.u32(&o.PartitionID).u64(&o.Next) })
}

// DeleteKafkaGroup deletes the offsets that a Kafka group has in a topic, and the group unless it has others (9032). It fails with
// ErrConsumerGroupPartitionNotOwned while the group has members. The reply is empty.
//
//	stream id, topic id, group str32
type DeleteKafkaGroup GetKafkaGroup

// Code is CodeDeleteKafkaGroup.
func (*DeleteKafkaGroup) Code() Code { return CodeDeleteKafkaGroup }

// Append encodes the body.
func (d *DeleteKafkaGroup) Append(dst []byte) []byte { return (*GetKafkaGroup)(d).Append(dst) }

// Decode reads the body.
func (d *DeleteKafkaGroup) Decode(src []byte) error { return (*GetKafkaGroup)(d).Decode(src) }
