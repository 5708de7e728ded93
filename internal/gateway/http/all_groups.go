package http

import (
	"errors"
	"slices"

	"github.com/whippetmq/whippet/wire"
)

// groupSummary is a consumer group in the list of all groups.
type groupSummary struct {
	StreamID   uint32  `json:"stream_id"`
	StreamName string  `json:"stream_name"`
	TopicID    uint32  `json:"topic_id"`
	TopicName  string  `json:"topic_name"`
	ID         uint32  `json:"id"`
	Name       string  `json:"name"`
	Members    uint32  `json:"members_count"`
	Partitions uint32  `json:"partitions_count"`
	Lag        *uint64 `json:"lag"`            // nil = unknown
	Kind       string  `json:"kind,omitempty"` // only of a Kafka group
}

// allGroups lists the consumer groups of all topics that the caller may read. It reads no log, except for Kafka groups.
func allGroups(c *call) error {
	withKafka := c.includesKafka()
	reply, err := ask[*wire.TopicActivities](c, &wire.GetTopicActivity{})
	if err != nil {
		return err
	}
	all := []groupSummary{}
	for _, s := range reply.Streams {
		for _, t := range s.Topics {
			if t.Readable && len(t.Groups) == 0 { // a topic with an unavailable partition is not readable, but may have groups
				continue
			}
			groups, err := c.get(&wire.GetConsumerGroups{Stream: wire.ID(s.ID), Topic: wire.ID(t.ID)})
			switch {
			case err == nil:
				all = append(all, summarizeGroups(&s, &t, groups.(*wire.Groups).Groups)...)
			case !topicGone(err):
				return err
			}
		}
	}
	if withKafka {
		kafka, err := kafkaGroupSummaries(c, reply.Streams)
		if err != nil {
			return err
		}
		all = append(all, kafka...)
	}
	return c.json(all)
}

// topicGone reports whether an error means that a topic, or the permission to read it, was deleted after the topics were listed.
func topicGone(err error) bool {
	return errors.Is(err, wire.ErrStreamIdNotFound) || errors.Is(err, wire.ErrTopicIdNotFound) || errors.Is(err, wire.ErrUnauthorized)
}

// summarizeGroups joins a topic's groups with their lag, which is unknown while a partition has no primary.
func summarizeGroups(s *wire.StreamActivity, t *wire.TopicActivity, groups []wire.Group) []groupSummary {
	lags := map[string]*uint64{}
	if !slices.Contains(t.Primaries, wire.NoNode) {
		for _, g := range slices.Backward(t.Groups) { // a Kafka group of the same name comes later
			lags[g.Name] = &g.Behind
		}
	}
	return each(groups, func(g *wire.Group) groupSummary {
		return groupSummary{s.ID, s.Name, t.ID, t.Name, g.ID, g.Name, g.MembersCount, g.PartitionsCount, lags[g.Name], ""}
	})
}
