package apijson

import "github.com/whippetmq/whippet/wire"

// Stream is an entry of Streams.
type Stream struct {
	ID            uint32  `json:"id"`
	CreatedAt     uint64  `json:"created_at"`
	Name          string  `json:"name"`
	Size          size    `json:"size"`
	MessagesCount uint64  `json:"messages_count"`
	TopicsCount   uint32  `json:"topics_count"`
	Options       options `json:"options"`
}

func streamOf(s *wire.Stream) Stream {
	return Stream{s.ID, s.CreatedAt, s.Name, size(s.SizeBytes), s.MessagesCount, s.TopicsCount, optionsOf(s.Options, nil)}
}

func (s *Stream) wire() wire.Stream {
	return wire.Stream{
		ID: s.ID, CreatedAt: s.CreatedAt, Name: s.Name, SizeBytes: uint64(s.Size), MessagesCount: s.MessagesCount, TopicsCount: s.TopicsCount,
		Options: s.Options.wire(true),
	}
}

// Streams answer a request for all of them.
type Streams []Stream

// StreamsOf returns the JSON form of a reply.
func StreamsOf(s *wire.Streams) Streams { return each(s.Streams, streamOf) }

// Reply converts it back to the protocol's reply.
func (s Streams) Reply() wire.Reply { return &wire.Streams{Streams: each(s, (*Stream).wire)} }

// StreamDetails answer a request for one stream.
type StreamDetails struct {
	Stream
	Topics Topics `json:"topics"`
}

// StreamDetailsOf returns the JSON form of a reply.
func StreamDetailsOf(s *wire.StreamDetails) StreamDetails {
	return StreamDetails{streamOf(&s.Stream), each(s.Topics, topicOf)}
}

// Reply converts it back to the protocol's reply.
func (s StreamDetails) Reply() wire.Reply {
	return &wire.StreamDetails{Stream: s.wire(), Topics: each(s.Topics, (*Topic).wire)}
}

// Topic is an entry of Topics.
type Topic struct {
	ID              uint32  `json:"id"`
	CreatedAt       uint64  `json:"created_at"`
	Name            string  `json:"name"`
	Size            size    `json:"size"`
	MessageExpiry   uint64  `json:"message_expiry"`
	Compression     string  `json:"compression_algorithm"`
	MaxTopicSize    uint64  `json:"max_topic_size"`
	MessagesCount   uint64  `json:"messages_count"`
	PartitionsCount uint32  `json:"partitions_count"`
	Options         options `json:"options"`
}

func topicOf(t *wire.Topic) Topic {
	return Topic{
		t.ID, t.CreatedAt, t.Name, size(t.SizeBytes), t.MessageExpiry, t.Compression.String(), t.MaxTopicSize, t.MessagesCount, t.PartitionsCount,
		optionsOf(t.Options, t.Derived),
	}
}

func (t *Topic) wire() wire.Topic {
	return wire.Topic{
		ID: t.ID, CreatedAt: t.CreatedAt, Name: t.Name, SizeBytes: uint64(t.Size), MessageExpiry: t.MessageExpiry,
		Compression: named(t.Compression, wire.CompressionNone, wire.CompressionGzip), MaxTopicSize: t.MaxTopicSize,
		MessagesCount: t.MessagesCount, PartitionsCount: t.PartitionsCount, Options: t.Options.wire(true), Derived: t.Options.wire(false),
	}
}

// Topics answer a request for those of a stream.
type Topics []Topic

// TopicsOf returns the JSON form of a reply.
func TopicsOf(t *wire.Topics) Topics { return each(t.Topics, topicOf) }

// Reply converts it back to the protocol's reply.
func (t Topics) Reply() wire.Reply { return &wire.Topics{Topics: each(t, (*Topic).wire)} }

// Partition is one of a topic.
type Partition struct {
	ID            uint32 `json:"id"`
	CreatedAt     uint64 `json:"created_at"`
	SegmentsCount uint32 `json:"segments_count"`
	CurrentOffset uint64 `json:"current_offset"`
	Size          size   `json:"size"`
	MessagesCount uint64 `json:"messages_count"`

	// The types of package wire do not carry these.
	Context       Context  `json:"context"`
	Members       []uint32 `json:"members"`
	InSyncMembers []uint32 `json:"in_sync_members"`
}

// TopicDetails answer a request for one topic.
type TopicDetails struct {
	Topic
	Partitions []Partition `json:"partitions"`
}

// TopicDetailsOf returns the JSON form of a reply.
func TopicDetailsOf(t *wire.TopicDetails) TopicDetails {
	return TopicDetails{topicOf(&t.Topic), each(t.Partitions, func(p *wire.Partition) Partition {
		return Partition{
			ID: p.ID, CreatedAt: p.CreatedAt, SegmentsCount: p.SegmentsCount, CurrentOffset: p.CurrentOffset, Size: size(p.SizeBytes),
			MessagesCount: p.MessagesCount,
		}
	})}
}

// Reply converts it back to the protocol's reply.
func (t TopicDetails) Reply() wire.Reply {
	return &wire.TopicDetails{Topic: t.wire(), Partitions: each(t.Partitions, func(p *Partition) wire.Partition {
		return wire.Partition{
			ID: p.ID, CreatedAt: p.CreatedAt, SegmentsCount: p.SegmentsCount, CurrentOffset: p.CurrentOffset, SizeBytes: uint64(p.Size),
			MessagesCount: p.MessagesCount,
		}
	})}
}

// Group is an entry of Groups.
type Group struct {
	ID              uint32 `json:"id"`
	Name            string `json:"name"`
	PartitionsCount uint32 `json:"partitions_count"`
	MembersCount    uint32 `json:"members_count"`
}

func groupOf(g *wire.Group) Group { return Group{g.ID, g.Name, g.PartitionsCount, g.MembersCount} }

func (g *Group) wire() wire.Group {
	return wire.Group{ID: g.ID, Name: g.Name, PartitionsCount: g.PartitionsCount, MembersCount: g.MembersCount}
}

// Groups answer a request for the consumer groups of a topic.
type Groups []Group

// GroupsOf returns the JSON form of a reply.
func GroupsOf(g *wire.Groups) Groups { return each(g.Groups, groupOf) }

// Reply converts it back to the protocol's reply.
func (g Groups) Reply() wire.Reply { return &wire.Groups{Groups: each(g, (*Group).wire)} }

// Member is one of a consumer group.
type Member struct {
	ID              uint32   `json:"id"`
	PartitionsCount uint32   `json:"partitions_count"`
	Partitions      []uint32 `json:"partitions"`
}

// GroupDetails answer a request for one consumer group.
type GroupDetails struct {
	Group
	Members []Member `json:"members"`
}

// GroupDetailsOf returns the JSON form of a reply.
func GroupDetailsOf(g *wire.GroupDetails) GroupDetails {
	return GroupDetails{groupOf(&g.Group), each(g.Members, func(m *wire.Member) Member {
		return Member{m.ID, uint32(len(m.Partitions)), append([]uint32{}, m.Partitions...)}
	})}
}

// Reply converts it back to the protocol's reply.
func (g GroupDetails) Reply() wire.Reply {
	return &wire.GroupDetails{Group: g.wire(), Members: each(g.Members, func(m *Member) wire.Member {
		return wire.Member{ID: m.ID, Partitions: m.Partitions}
	})}
}

// Offset answers a request for that of a consumer.
type Offset struct {
	PartitionID   uint32 `json:"partition_id"`
	CurrentOffset uint64 `json:"current_offset"` // of the partition's last message
	StoredOffset  uint64 `json:"stored_offset"`
}

// OffsetOf returns the JSON form of a reply.
func OffsetOf(o *wire.OffsetReply) Offset { return Offset(*o) }

// Reply converts it back to the protocol's reply.
func (o Offset) Reply() wire.Reply { return new(wire.OffsetReply(o)) }
