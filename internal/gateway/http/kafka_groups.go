package http

import (
	"errors"
	"net/http"
	"slices"

	"github.com/whippetmq/whippet/wire"
)

var errGroupInUse = &problem{http.StatusConflict, "consumer_group_in_use", "the consumer group is active: stop its members first"}

// kafkaGroupDetails is a Kafka group on one topic.
type kafkaGroupDetails struct {
	reader
	State *string       `json:"state"` // nil, with no members, if the caller may only read the topic
	Group []kafkaMember `json:"members"`
}

type kafkaMember struct {
	ID         string   `json:"id"`
	ClientID   string   `json:"client_id"`
	Host       string   `json:"host"`
	Partitions []uint32 `json:"partitions"`
}

// kafkaGroup reads the group of a request. Its name is in the query, because a path segment cannot be "." or "..".
func (c *call) kafkaGroup() wire.KafkaGroupRef {
	return wire.KafkaGroupRef{Name: c.required("name"), Stream: c.stream(), Topic: c.topic()}
}

// includesKafka reports whether a list is to include Kafka groups.
func (c *call) includesKafka() bool {
	if include := c.values.Get("include"); c.values.Has("include") && include != kindKafkaGroup {
		c.badRequest("include must be %s, got %q", kindKafkaGroup, include)
	}
	return c.values.Has("include")
}

func getKafkaGroup(c *call) error {
	ref := c.kafkaGroup()
	if c.err != nil {
		return c.err
	}
	lags, err := allLags(c, wire.GetLags{Stream: ref.Stream, Topic: ref.Topic, Kafka: true})
	if err != nil {
		return err
	}
	found := listKafkaGroups(slices.DeleteFunc(lags, func(l wire.Lag) bool { return l.Name != ref.Name }))
	if len(found) == 0 {
		return wire.ErrConsumerGroupNameNotFound
	}
	details := kafkaGroupDetails{reader: found[0], Group: []kafkaMember{}}
	switch reply, err := c.get(&wire.GetKafkaGroup{Group: ref}); {
	case err == nil:
		g := reply.(*wire.KafkaGroup)
		details.State = &g.State
		for _, m := range g.Members {
			details.Group = append(details.Group, kafkaMember{m.ID, m.ClientID, m.Host, append([]uint32{}, m.Partitions...)})
		}
	case !errors.Is(err, wire.ErrUnauthorized):
		return err
	}
	return c.json(details)
}

func deleteKafkaGroup(c *call) error {
	q := &wire.DeleteKafkaGroup{Group: c.kafkaGroup()}
	if c.err != nil {
		return c.err
	}
	if err := c.changeKafkaGroup(q); err != nil {
		return err
	}
	return c.empty(http.StatusNoContent)
}

// resetKafkaGroup commits the positions of a group that exists.
func (c *call) resetKafkaGroup(ref wire.KafkaGroupRef, positions []resetPartition) error {
	if _, err := c.get(&wire.GetKafkaGroup{Group: ref}); err != nil {
		return err
	}
	return c.changeKafkaGroup(&wire.SetKafkaOffsets{Group: ref, Offsets: each(positions, func(p *resetPartition) wire.KafkaOffset {
		return wire.KafkaOffset{PartitionID: p.Partition, Next: p.Next}
	})})
}

func (c *call) changeKafkaGroup(q wire.Request) error {
	switch _, err := c.get(q); {
	case errors.Is(err, wire.ErrConsumerGroupPartitionNotOwned):
		return errGroupInUse
	case !errors.Is(err, errAbsent): // which is the empty reply
		return err
	}
	return nil
}

// kafkaGroupSummaries lists the Kafka groups of the topics that the caller may read.
func kafkaGroupSummaries(c *call, streams []wire.StreamActivity) (all []groupSummary, _ error) {
	consumed, err := c.g.cfg.Admin.Groups.TopicsWithKafkaGroups(c.r.Context())
	if err != nil {
		return nil, err
	}
	for _, s := range streams {
		for _, t := range s.Topics {
			if !consumed[[2]uint32{s.ID, t.ID}] {
				continue
			}
			lags, err := allLags(c, wire.GetLags{Stream: wire.ID(s.ID), Topic: wire.ID(t.ID), Kafka: true})
			if err != nil && !topicGone(err) {
				return nil, err
			}
			for _, g := range listKafkaGroups(lags) {
				summary := groupSummary{s.ID, s.Name, t.ID, t.Name, 0, g.Name, g.Members, uint32(len(g.Partitions)), nil, g.Kind}
				if !g.LagUnknown {
					summary.Lag = &g.Behind
				}
				all = append(all, summary)
			}
		}
	}
	return all, nil
}
