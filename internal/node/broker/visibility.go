package broker

import (
	"context"
	"slices"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// What a user sees in lists and monitoring views. A permission on a stream covers its topics, but ACLs decide for each topic.

var actionDescribeStream = metadata.Action{Rule: metadata.RuleReadStream, Operation: acl.Describe}

// visibleTopics returns the topics that the description of a stream shows and counts.
func (a *Access) visibleTopics(s *metadata.Stream) (visible []*metadata.Topic) {
	if a.Catalog.ACLs() == nil && !a.May(actionDescribeStream, metadata.StreamResource(s)) {
		return nil
	}
	for t := range s.Topics() {
		if a.MayTopic(actionDescribeStream, t) {
			visible = append(visible, t)
		}
	}
	return visible
}

// maySeeStream reports whether the user has the permission to read a stream, or an ACL to describe one of its topics.
func (a *Access) maySeeStream(s *metadata.Stream) bool {
	return a.May(actionDescribeStream, metadata.StreamResource(s)) || len(a.visibleTopics(s)) > 0
}

// describeStreams describes streams with their visible topics. It makes one call to each node for all of them.
func (a *Access) describeStreams(ctx context.Context, streams []*metadata.Stream) ([]wire.StreamDetails, error) {
	topics := make([][]*metadata.Topic, len(streams))
	for i, s := range streams {
		topics[i] = a.visibleTopics(s)
	}
	if err := a.c.b.cfg.Router.AwaitStats(ctx, slices.Values(slices.Concat(topics...))); err != nil {
		return nil, err
	}
	described := make([]wire.StreamDetails, len(streams))
	for i, s := range streams {
		d, err := a.describeTopics(s, topics[i])
		if err != nil {
			return nil, err
		}
		described[i] = d
	}
	return described, nil
}

// describeTopics describes topics of a list, and adds their sizes to those of their stream.
func (a *Access) describeTopics(s *metadata.Stream, topics []*metadata.Topic) (wire.StreamDetails, error) {
	d := wire.StreamDetails{Stream: wire.Stream{ID: s.ID, CreatedAt: s.CreatedAt, TopicsCount: uint32(len(topics)), Name: s.Name}}
	for _, t := range topics {
		td, err := a.describeTopic(t, false)
		if err != nil {
			return d, err
		}
		d.SizeBytes += td.SizeBytes
		d.MessagesCount += td.MessagesCount
		d.Topics = append(d.Topics, td.Topic)
	}
	return d, nil
}

// describeTopic is [Broker.topic] without the options if the user may not read them. Clients need the rest to send and poll.
func (a *Access) describeTopic(t *metadata.Topic, partitions bool) (wire.TopicDetails, error) {
	d, err := a.c.b.topic(t, partitions)
	if !a.MayTopic(metadata.Action{Rule: metadata.RuleReadTopic, Operation: acl.DescribeConfigs}, t) {
		d.Options, d.Derived = nil, nil
		d.MessageExpiry, d.MaxTopicSize, d.Compression = wire.Never, wire.Unlimited, wire.CompressionNone
	}
	return d, err
}

// mayListGroup reports whether a consumer group of a topic that the user may describe is listed.
func (a *Access) mayListGroup(t *metadata.Topic, g *metadata.Group) bool {
	group := metadata.ConsumerResource(t, wire.Consumer{Kind: wire.ConsumerGroup, ID: wire.Name(g.Name)})
	return a.May(metadata.Action{Rule: metadata.RuleReadTopic, Operation: acl.Describe}, group)
}

// MayMonitorTopic reports whether a user sees the metrics of a topic: it may describe the topic, or has the permission to read servers
// and no ACL denies it.
func (a *Access) MayMonitorTopic(stream, topic string) bool {
	_, t := a.Catalog.Topic(wire.Name(stream), wire.Name(topic))
	if t == nil {
		return a.Catalog.ACLs() == nil && a.May(metadata.ActionReadServers, metadata.ClusterResource())
	}
	return a.MayTopic(metadata.ActionDescribeTopic, t) || a.MayTopic(metadata.ActionReadServers, t)
}

// Visibility is which samples of the console's history a user may see.
type Visibility struct {
	Servers   bool
	AllTopics bool            // including deleted ones
	Topics    map[uint64]bool // otherwise the readable ones, by TopicLag.Topic
}

// Visibility evaluates the user's permissions and ACLs.
func (a *Access) Visibility() Visibility {
	v := Visibility{
		Servers:   a.May(metadata.ActionReadServers, metadata.ClusterResource()),
		AllTopics: a.May(metadata.ActionDescribeTopic, metadata.AllStreams()),
		Topics:    map[uint64]bool{},
	}
	if v.AllTopics && a.Catalog.ACLs() == nil {
		return v
	}
	for t := range a.Catalog.Topics() {
		if a.MayTopic(metadata.ActionDescribeTopic, t) {
			v.Topics[t.Created] = true
		} else {
			v.AllTopics = false
		}
	}
	return v
}
