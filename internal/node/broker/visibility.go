package broker

import (
	"iter"
	"slices"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// What a user sees in lists and monitoring views. A permission on a stream covers its topics, but ACLs decide for each topic.

// listTopics returns the topics that a list shows, given the rule of its command and the resource that the rule is about. A user who
// lacks that permission still gets the list if an ACL lets it describe one of the topics.
func (a caller) listTopics(rule metadata.Rule, of metadata.Resource, all iter.Seq[*metadata.Topic]) ([]*metadata.Topic, error) {
	action := metadata.Action{Rule: rule, Operation: acl.Describe}
	var visible []*metadata.Topic
	if a.cat.ACLs() != nil || a.may(action, of) {
		for t := range all {
			if a.mayTopic(action, t) {
				visible = append(visible, t)
			}
		}
	}
	if len(visible) == 0 {
		return nil, a.authorize(action, of)
	}
	return visible, nil
}

// describeTopics describes topics of a list, and adds their sizes to those of their stream.
func (a caller) describeTopics(s *metadata.Stream, topics []*metadata.Topic) (wire.StreamDetails, error) {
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
func (a caller) describeTopic(t *metadata.Topic, partitions bool) (wire.TopicDetails, error) {
	d, err := a.c.b.topic(t, partitions)
	if !a.mayTopic(metadata.Action{Rule: metadata.RuleReadTopic, Operation: acl.DescribeConfigs}, t) {
		d.Options, d.Derived = nil, nil
	}
	return d, err
}

// describeStream describes a stream with the topics that a rule or an ACL makes visible.
func (a caller) describeStream(rule metadata.Rule, s *metadata.Stream) (wire.StreamDetails, error) {
	topics, err := a.listTopics(rule, metadata.StreamResource(s), s.Topics())
	if err == nil {
		err = a.c.b.cfg.Router.AwaitStats(a.c.ctx, slices.Values(topics))
	}
	if err != nil {
		return wire.StreamDetails{}, err
	}
	return a.describeTopics(s, topics)
}

// mayListGroup reports whether a consumer group of a topic that the user may describe is listed.
func (a caller) mayListGroup(t *metadata.Topic, g *metadata.Group) bool {
	group := metadata.ConsumerResource(t, wire.Consumer{Kind: wire.ConsumerGroup, ID: wire.Name(g.Name)})
	return a.may(metadata.Action{Rule: metadata.RuleReadTopic, Operation: acl.Describe}, group)
}

// The following methods are for gateways that authenticate each request. Any goroutine may call them.

// AuthorizeReadStreams checks the permission to read all streams.
func (c *Conn) AuthorizeReadStreams(who Identity) error {
	return c.callerOf(who).authorize(metadata.Action{Rule: metadata.RuleReadStreams, Operation: acl.Describe}, metadata.AllStreams())
}

// MayMonitorTopic reports whether a user sees the metrics of a topic: it may describe the topic, or has the permission to read servers
// and no ACL denies it.
func (c *Conn) MayMonitorTopic(who Identity, stream, topic string) bool {
	a := c.callerOf(who)
	_, t := a.cat.Topic(wire.Name(stream), wire.Name(topic))
	if t == nil {
		return a.cat.ACLs() == nil && a.may(metadata.ActionReadServers, metadata.ClusterResource())
	}
	return a.mayTopic(metadata.ActionDescribeTopic, t) || a.mayTopic(metadata.ActionReadServers, t)
}

// Visibility is which samples of the console's history a user may see.
type Visibility struct {
	Servers   bool
	AllTopics bool            // including deleted ones
	Topics    map[uint64]bool // otherwise the readable ones, by TopicLag.Topic
}

// VisibleTo evaluates a user's current permissions and ACLs.
func (c *Conn) VisibleTo(who Identity) Visibility {
	a := c.callerOf(who)
	v := Visibility{
		Servers:   a.may(metadata.ActionReadServers, metadata.ClusterResource()),
		AllTopics: a.may(metadata.ActionDescribeTopic, metadata.AllStreams()),
		Topics:    map[uint64]bool{},
	}
	if v.AllTopics && a.cat.ACLs() == nil {
		return v
	}
	for t := range a.cat.Topics() {
		if a.mayTopic(metadata.ActionDescribeTopic, t) {
			v.Topics[t.Created] = true
		} else {
			v.AllTopics = false
		}
	}
	return v
}

// MayMonitorMirrors reports whether a user may see the metrics of mirrors.
func (c *Conn) MayMonitorMirrors(who Identity) bool {
	return c.callerOf(who).may(metadata.ActionReadServers, metadata.ClusterResource())
}
