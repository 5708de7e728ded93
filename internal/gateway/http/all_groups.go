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
	Lag        *uint64 `json:"lag"` // nil = unknown
}

// allGroups lists the consumer groups of all topics that the caller may read. It reads no log.
func allGroups(c *call) error {
	reply, err := c.get(&wire.GetTopicActivity{})
	if err != nil {
		return err
	}
	all := []groupSummary{}
	for _, s := range reply.(*wire.TopicActivities).Streams {
		for _, t := range s.Topics {
			if len(t.Groups) == 0 {
				continue
			}
			groups, err := c.get(&wire.GetConsumerGroups{Stream: wire.ID(s.ID), Topic: wire.ID(t.ID)})
			switch {
			case err == nil:
				all = append(all, summarizeGroups(&s, &t, groups.(*wire.Groups).Groups)...)
			case errors.Is(err, wire.ErrStreamIdNotFound), errors.Is(err, wire.ErrTopicIdNotFound), errors.Is(err, wire.ErrUnauthorized):
				// The topic or the permission was deleted after the topics were listed.
			default:
				return err
			}
		}
	}
	return c.json(all)
}

// summarizeGroups joins a topic's groups with their lag, which is unknown while a partition has no primary.
func summarizeGroups(s *wire.StreamActivity, t *wire.TopicActivity, groups []wire.Group) []groupSummary {
	lags := map[string]*uint64{}
	if !slices.Contains(t.Primaries, wire.NoNode) {
		for _, g := range t.Groups {
			lags[g.Name] = &g.Behind
		}
	}
	return each(groups, func(g *wire.Group) groupSummary {
		return groupSummary{s.ID, s.Name, t.ID, t.Name, g.ID, g.Name, g.MembersCount, g.PartitionsCount, lags[g.Name]}
	})
}
