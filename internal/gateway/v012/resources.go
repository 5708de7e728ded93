package v012

import (
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

func appendName(dst []byte, name string) []byte { return append(append(dst, byte(len(name))), name...) }

func appendBytes32(dst []byte, b []byte) []byte {
	return append(le.AppendUint32(dst, uint32(len(b))), b...)
}

// appendOptions encodes the options that the user has set, and those that the server has filled in.
func appendOptions(dst []byte, explicit, derived wire.Options) []byte {
	dst = explicit.Append(le.AppendUint32(dst, uint32(explicit.Size())))
	return derived.Append(le.AppendUint32(dst, uint32(derived.Size())))
}

// AppendRoster encodes the reply to GetClusterMetadata. replicaID finds a node by its name.
func AppendRoster(dst []byte, r *wire.Roster, replicaID func(name string) uint8) []byte {
	dst = le.AppendUint32(appendBytes32(dst, []byte(r.Name)), uint32(len(r.Nodes)))
	for i := range r.Nodes {
		dst = r.Nodes[i].Append(append(dst, replicaID(r.Nodes[i].Name)))
	}
	return dst
}

func appendTopic(dst []byte, t *wire.Topic, partitions uint32) []byte {
	dst = le.AppendUint32(le.AppendUint64(le.AppendUint32(dst, t.ID), t.CreatedAt), partitions)
	dst = le.AppendUint64(le.AppendUint64(dst, t.SizeBytes), t.MessagesCount)
	return appendOptions(appendName(dst, t.Name), t.Options, t.Derived)
}

// AppendTopics encodes a count and as many topics: the reply to GetTopics.
func AppendTopics(dst []byte, topics []wire.Topic) []byte {
	return AppendTopicList(le.AppendUint32(dst, uint32(len(topics))), topics)
}

// AppendTopicList encodes topics without their count.
func AppendTopicList(dst []byte, topics []wire.Topic) []byte {
	for i := range topics {
		dst = appendTopic(dst, &topics[i], topics[i].PartitionsCount)
	}
	return dst
}

// AppendTopicDetails encodes the reply to GetTopic and CreateTopic. placements has an entry for each partition.
func AppendTopicDetails(dst []byte, version wire.Version, t *wire.TopicDetails, placements []command.Placement) []byte {
	return AppendPartitions(appendTopic(dst, &t.Topic, uint32(len(t.Partitions))), version, t.Partitions, placements)
}

// AppendPartitions encodes partitions without their count. placements has an entry for each.
func AppendPartitions(dst []byte, version wire.Version, partitions []wire.Partition, placements []command.Placement) []byte {
	for i, p := range partitions {
		dst = le.AppendUint32(le.AppendUint64(le.AppendUint32(dst, p.ID), p.CreatedAt), p.SegmentsCount)
		dst = le.AppendUint64(le.AppendUint64(le.AppendUint64(dst, p.CurrentOffset), p.SizeBytes), p.MessagesCount)
		at := &placements[i]
		dst = appendContext(dst, at.Context)
		if version >= Version2 {
			dst = append(append(dst, byte(len(at.Members))), at.Members...)
			dst = append(append(dst, byte(len(at.InSync))), at.InSync...)
		}
	}
	return dst
}

// AppendStream encodes one entry of the reply to GetStreams. derived are the options that the server fills in.
func AppendStream(dst []byte, s *wire.Stream, derived wire.Options) []byte {
	return derived.Append(le.AppendUint32(s.Append(dst), uint32(derived.Size())))
}

// AppendStreamDetails encodes the reply to GetStream and CreateStream.
func AppendStreamDetails(dst []byte, s *wire.StreamDetails, derived wire.Options) []byte {
	entry := s.Stream
	entry.TopicsCount = uint32(len(s.Topics))
	return AppendTopicList(AppendStream(dst, &entry, derived), s.Topics)
}

// AppendUser encodes one entry of the reply to GetUsers. The server fills in no options for users.
func AppendUser(dst []byte, u *wire.User) []byte { return le.AppendUint32(u.Append(dst), 0) }

// AppendUserDetails encodes the reply to GetUser and CreateUser.
func AppendUserDetails(dst []byte, u *wire.UserDetails) []byte {
	dst = AppendUser(dst, &u.User)
	if u.Permissions == nil {
		return le.AppendUint32(dst, 0)
	}
	return appendBytes32(append(dst, 1), u.Permissions.Append(nil))
}

// AppendOptionCatalog encodes the reply to DescribeOptions.
func AppendOptionCatalog(dst []byte, catalog []command.OptionSpec) []byte {
	dst = le.AppendUint32(dst, uint32(len(catalog)))
	for i := range catalog {
		o := &catalog[i]
		dst = append(appendName(dst, o.Key), byte(o.Kind), byte(o.Flags))
		dst = appendBytes32(appendBytes32(dst, o.Default), []byte(o.Description))
	}
	return dst
}
