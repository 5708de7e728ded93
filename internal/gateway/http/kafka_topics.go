package http

import (
	"maps"
	"math"
	"net/http"
	"slices"

	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/wire"
)

const ofKafkaTopic = "/kafka/topics/{name}"

func describeKafkaTopic(c *call) *wire.GetKafkaTopics {
	return &wire.GetKafkaTopics{Select: wire.SelectByKafkaName, Name: c.r.PathValue("name"), Configs: true, Partitions: true}
}

func viewKafkaTopic(one *wire.KafkaTopics) apijson.KafkaTopicDetails {
	return apijson.KafkaTopicDetailsOf(&one.Topics[0])
}

func getKafkaConfigs(c *call) error {
	if here, err := c.consistent(); !here {
		return err
	}
	t, err := c.kafkaTopic(wire.GetKafkaTopics{Select: wire.SelectByKafkaName, Name: c.r.PathValue("name"), Configs: true})
	switch {
	case err != nil:
		return err
	case len(t.Configs) == 0: // every topic has some, so the user may only describe it
		return wire.ErrUnauthorized
	}
	return c.json(apijson.KafkaConfigsOf(t))
}

// kafkaTopic answers a request for a single topic.
func (c *call) kafkaTopic(q wire.GetKafkaTopics) (*wire.KafkaTopic, error) {
	reply, err := c.get(&q)
	if err != nil {
		return nil, err
	}
	return &reply.(*wire.KafkaTopics).Topics[0], nil
}

// configure makes a change, unless the request has failed already.
func (c *call) configure(q wire.ConfigureKafkaTopic) (*wire.KafkaTopic, error) {
	change, err := ask[*wire.KafkaTopicChange](c, &q)
	if err != nil {
		return nil, err
	}
	return &change.Topic, change.Refusal.Err()
}

// setConfigs converts values that may have units.
func setConfigs(given map[string]optionText) (changes []wire.ConfigChange) {
	for _, name := range slices.Sorted(maps.Keys(given)) {
		changes = append(changes, wire.ConfigChange{Name: name, Value: units.KafkaConfigValue(name, string(given[name]))})
	}
	return changes
}

func changeConfigs(set map[string]optionText, deleted []string) []wire.ConfigChange {
	changes := setConfigs(set)
	for _, name := range deleted {
		changes = append(changes, wire.ConfigChange{Op: wire.ConfigDelete, Name: name})
	}
	return changes
}

func createKafkaTopic(c *call) error {
	var b struct {
		Name       string
		Partitions *int64 `json:"partitions_count"`
		Factor     *int64 `json:"replication_factor"`
		Configs    map[string]optionText
		DryRun     bool `json:"dry_run"`
	}
	c.refuseUnknown()
	c.body(&b, "name")
	t, err := c.configure(wire.ConfigureKafkaTopic{
		Name: b.Name, Create: true, DryRun: b.DryRun, Configs: setConfigs(b.Configs),
		PartitionsCount: c.countOrDefault("partitions_count", b.Partitions), ReplicationFactor: c.countOrDefault("replication_factor", b.Factor),
	})
	switch {
	case err != nil:
		return err
	case b.DryRun:
		return c.empty(http.StatusNoContent)
	}
	return c.json(apijson.KafkaTopicOf(t))
}

// countOrDefault returns 0 for the default, which Kafka's users write as -1.
func (c *call) countOrDefault(field string, n *int64) uint32 {
	if n == nil || *n == -1 {
		return 0
	}
	if *n < 1 || *n > math.MaxInt32 {
		c.unprocessable(field, "must be a positive number, or -1 for the default")
	}
	return uint32(*n)
}

func alterKafkaConfigs(c *call) error {
	var b struct {
		Set    map[string]optionText
		Delete []string
		DryRun bool `json:"dry_run"`
	}
	c.refuseUnknown()
	c.body(&b)
	q := wire.ConfigureKafkaTopic{Name: c.r.PathValue("name"), DryRun: b.DryRun, Configs: changeConfigs(b.Set, b.Delete)}
	if len(q.Configs) == 0 {
		c.unprocessable("set", "or `delete` must name a config")
	}
	t, err := c.configure(q)
	switch {
	case err != nil:
		return err
	case b.DryRun:
		return c.empty(http.StatusNoContent)
	}
	return c.json(apijson.KafkaConfigsOf(t))
}

func previewKafkaConfigs(c *call) error {
	var b struct {
		Set, Options map[string]optionText
		Delete       []string
		Queue        string
	}
	c.refuseUnknown()
	c.body(&b)
	q := wire.ConfigureKafkaTopic{
		Name: c.r.PathValue("name"), DryRun: true, Configs: changeConfigs(b.Set, b.Delete), Preview: &wire.Preview{Queue: b.Queue},
	}
	for _, key := range slices.Sorted(maps.Keys(b.Options)) {
		q.Options = append(q.Options, wire.Option{Key: key, Value: c.textValue(key, string(b.Options[key]))})
	}
	c.options = q.Options // for the error's field
	t, err := c.configure(q)
	if err != nil {
		return err
	}
	return c.json(apijson.DeletionOf(t.Deletion, units.Size))
}

func deleteKafkaTopic(c *call) error {
	if c.refuseUnknown(); c.err != nil {
		return c.err
	}
	t, err := c.kafkaTopic(wire.GetKafkaTopics{Select: wire.SelectByKafkaName, Name: c.r.PathValue("name")})
	if err == nil { // by name, because an ID may be reused
		defer c.watchClient()()
		_, err = c.client.change(c.who, c.pins, &wire.DeleteTopic{Stream: wire.Name(t.Stream), Topic: wire.Name(t.Topic)})
	}
	if err != nil {
		return err
	}
	return c.empty(http.StatusNoContent)
}

func deleteRecords(c *call) error {
	c.refuseUnknown("before")
	q := &wire.DeleteRecords{Name: c.r.PathValue("name"), Partition: c.number("partition_id"), Before: wire.EndOffset}
	if c.values.Get("before") != "end" {
		q.Before = c.query("before", 63)
	}
	deleted, err := ask[*wire.DeletedRecords](c, q)
	if err != nil {
		return err
	}
	if err := deleted.Refusal.Err(); err != nil {
		return err
	}
	return c.json(apijson.LogStart{PartitionID: q.Partition, Start: deleted.Start})
}

func describeNode(c *call) error {
	name := c.r.PathValue("node")
	return read(func(*call) *wire.GetClusterInfo { return &wire.GetClusterInfo{Node: name} },
		func(info *wire.ClusterInfo) apijson.DescribedNode { return apijson.DescribedNodeOf(info, name) })(c)
}
