package wire

// KafkaGroupRef names a consumer group of Kafka clients, and the topic that a command is about. A Kafka group can consume several topics.
//
//	stream id, topic id, name str32
type KafkaGroupRef struct {
	Stream, Topic Identifier
	Name          string
}

func (g *KafkaGroupRef) append(dst []byte) []byte {
	return appendStr32(g.Topic.Append(g.Stream.Append(dst)), g.Name)
}

func (r *reader) kafkaGroupRef() KafkaGroupRef {
	return KafkaGroupRef{Stream: r.ident("stream id"), Topic: r.ident("topic id"), Name: r.str32("group name")}
}

// GetKafkaGroup requests the state and the members of a Kafka group (9030). Reply: KafkaGroup.
//
//	stream id, topic id, group str32
type GetKafkaGroup struct{ Group KafkaGroupRef }

// Code is CodeGetKafkaGroup.
func (*GetKafkaGroup) Code() Code { return CodeGetKafkaGroup }

// Append encodes the body.
func (g *GetKafkaGroup) Append(dst []byte) []byte { return g.Group.append(dst) }

// Decode reads the body.
func (g *GetKafkaGroup) Decode(src []byte) error {
	r := reader{b: src}
	g.Group = r.kafkaGroupRef()
	return r.err()
}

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
func (g *KafkaGroup) Append(dst []byte) []byte {
	dst = le.AppendUint32(appendStr32(dst, g.State), uint32(len(g.Members)))
	for _, m := range g.Members {
		dst = le.AppendUint32(appendStr32(appendStr32(appendStr32(dst, m.ID), m.ClientID), m.Host), uint32(len(m.Partitions)))
		for _, p := range m.Partitions {
			dst = le.AppendUint32(dst, p)
		}
	}
	return dst
}

// Decode reads the payload.
func (g *KafkaGroup) Decode(src []byte) error {
	r := reader{b: src}
	*g = KafkaGroup{State: r.str32("group state")}
	for range r.count("members", 16) {
		m := KafkaMember{ID: r.str32("member id"), ClientID: r.str32("client id"), Host: r.str32("host")}
		for range r.count("partitions", 4) {
			m.Partitions = append(m.Partitions, r.u32())
		}
		g.Members = append(g.Members, m)
	}
	return r.err()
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
func (s *SetKafkaOffsets) Append(dst []byte) []byte {
	dst = le.AppendUint32(s.Group.append(dst), uint32(len(s.Offsets)))
	for _, o := range s.Offsets {
		dst = le.AppendUint64(le.AppendUint32(dst, o.PartitionID), o.Next)
	}
	return dst
}

// Decode reads the body.
func (s *SetKafkaOffsets) Decode(src []byte) error {
	r := reader{b: src}
	*s = SetKafkaOffsets{Group: r.kafkaGroupRef()}
	for range r.count("offsets", 12) {
		s.Offsets = append(s.Offsets, KafkaOffset{PartitionID: r.u32(), Next: r.u64()})
	}
	return r.err()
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
