package http

import (
	"net/http"

	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

// required reads a query parameter that must not be empty. A group's name is one, because a path segment cannot be "." or "..".
func (c *call) required(name string) string {
	if c.values.Get(name) == "" {
		c.badRequest("the query parameter %s is required", name)
	}
	return c.values.Get(name)
}

var listWholeGroups = read(func(*call) *wire.DescribeKafkaGroups { return &wire.DescribeKafkaGroups{} }, func(l *wire.KafkaGroups) any {
	return struct {
		Complete bool                 `json:"complete"`
		Groups   []apijson.KafkaGroup `json:"groups"`
	}{!l.Incomplete, each(l.Groups, apijson.KafkaGroupOf)}
})

var describeWholeGroup = read(func(c *call) *wire.DescribeKafkaGroups {
	return &wire.DescribeKafkaGroups{Name: c.required("name")}
}, func(l *wire.KafkaGroups) apijson.KafkaGroupDetails { return apijson.KafkaGroupDetailsOf(&l.Groups[0]) })

var seekTargets = map[string]wire.SeekTarget{
	"start": wire.SeekStart, "end": wire.SeekEnd, "timestamp": wire.SeekTime, "offset": wire.SeekOffset, "shift": wire.SeekShift,
	"group": wire.SeekGroup, "offsets": wire.SeekOffsets,
}

func seekWholeGroup(c *call) error {
	var b struct {
		To, Group string
		Value     *int64
		Topics    []apijson.KafkaPartitions
		Offsets   []struct {
			Topic     string
			Partition *uint32 `json:"partition_id"`
			Offset    *int64
			// The offsets of a response may be sent back as they are.
			Previous *int64 `json:"previous_offset"`
			Clamped  bool
		}
		DryRun bool `json:"dry_run"`
	}
	q := &wire.SeekKafkaGroup{Name: c.required("name")}
	c.refuseUnknown("name")
	c.body(&b, "to")
	refuseEmptyList(c, "topics", b.Topics)
	for _, t := range b.Topics {
		refuseEmptyList(c, "partitions", t.Partitions)
	}
	q.To, q.Source, q.DryRun = seekTargets[b.To], b.Group, b.DryRun
	q.Topics = each(b.Topics, func(t *apijson.KafkaPartitions) wire.KafkaPartitions { return wire.KafkaPartitions(*t) })
	switch needsValue := q.To == wire.SeekTime || q.To == wire.SeekOffset || q.To == wire.SeekShift; {
	case q.To == 0:
		c.badRequest("to must be start, end, timestamp, offset, shift, group or offsets, got %q", b.To)
	case needsValue && b.Value == nil:
		c.badRequest("a seek to %s requires value", b.To)
	case q.To == wire.SeekGroup && b.Group == "":
		c.badRequest("a seek to group requires group")
	case b.Value != nil:
		q.Value = *b.Value
	}
	for _, o := range b.Offsets {
		if o.Partition == nil || o.Offset == nil {
			c.badRequest("each element of offsets requires topic, partition_id and offset")
			break
		}
		q.Offsets = append(q.Offsets, wire.KafkaPosition{Topic: o.Topic, PartitionID: *o.Partition, Offset: *o.Offset})
	}
	change, err := c.changeWholeGroup(q)
	if err != nil {
		return err
	}
	return c.json(apijson.KafkaGroupChangeOf(change, q.DryRun))
}

func deleteWholeGroup(c *call) error {
	if c.values.Has("topic") {
		c.badRequest("this route deletes the whole group; DELETE /kafka/group/offsets takes a topic")
	}
	c.refuseUnknown("name")
	if _, err := c.changeWholeGroup(&wire.RemoveKafkaGroup{Name: c.required("name")}); err != nil {
		return err
	}
	return c.empty(http.StatusNoContent)
}

func deleteGroupOffsets(c *call) error {
	c.refuseUnknown("name", "topic", "partition_id")
	q := &wire.RemoveKafkaGroup{Name: c.required("name"), OffsetsOnly: true, Topics: []wire.KafkaPartitions{{Topic: c.required("topic")}}}
	if c.values.Has("partition_id") {
		q.Topics[0].Partitions = []uint32{uint32(c.query("partition_id", 32))}
	}
	if _, err := c.changeWholeGroup(q); err != nil {
		return err
	}
	return c.empty(http.StatusNoContent)
}

// changeWholeGroup turns a refusal into an error with its reason.
func (c *call) changeWholeGroup(q wire.Request) (*wire.KafkaGroupChange, error) {
	change, err := ask[*wire.KafkaGroupChange](c, q)
	if err != nil {
		return nil, err
	}
	switch change.Status {
	case 0:
		return change, nil
	case wire.ErrConsumerGroupPartitionNotOwned:
		return nil, &problem{errGroupInUse.status, errGroupInUse.code, change.Reason}
	default:
		code, _ := command.Describe(change.Status)
		return nil, &problem{statusOf(change.Status), code, change.Reason}
	}
}
