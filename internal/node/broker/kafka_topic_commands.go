package broker

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"slices"

	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/topicconfig"
	"github.com/whippetmq/whippet/wire"
)

// Iggy's clients and the HTTP API manage topics by their Kafka names with these commands, under the permissions of Kafka's admin API.

// accessWith starts a request that needs a feature. Like a Kafka login, it waits for a new cluster to raise its version.
func (c *Conn) accessWith(feature metadata.Feature) (*Access, error) {
	_ = (&KafkaConn{c: c}).awaitVersion() // the feature is checked below
	a, err := c.Access()
	if err == nil && !a.Catalog.Supports(feature) {
		return nil, wire.ErrFeatureUnavailable
	}
	return a, err
}

// getKafkaTopics answers 9033.
func getKafkaTopics(c *Conn, bound *binding, q *wire.GetKafkaTopics) (wire.Reply, error) {
	if q.Select == wire.SelectByStream && !c.b.cfg.Metadata.Catalog().Supports(metadata.KafkaTopics) {
		return nil, wire.ErrFeatureUnavailable // at once: this form only adds to what the caller shows of a topic
	}
	a, err := c.accessWith(metadata.KafkaTopics)
	if err != nil {
		return nil, err
	}
	var t *metadata.Topic
	switch q.Select {
	case wire.SelectByKafkaName:
		t, err = a.CurrentTopic(q.Name, metadata.ActionRoute)
	case wire.SelectByStream:
		t, err = caller{c, a.Catalog, bound.user}.topic(metadata.ActionRoute, q.Stream, q.Topic)
	default:
		all := new(wire.KafkaTopics)
		for t := range a.Topics(metadata.ActionRoute) {
			all.Topics = append(all.Topics, a.summarize(t))
		}
		slices.SortFunc(all.Topics, func(a, b wire.KafkaTopic) int { return cmp.Compare(a.Name, b.Name) })
		return all, nil
	}
	if err != nil {
		return nil, err
	}
	out := a.describe(t, q.Configs)
	if q.Partitions {
		out.Partitions = a.describePartitions(t)
	}
	return &wire.KafkaTopics{Topics: []wire.KafkaTopic{out}}, nil
}

func (a *Access) summarize(t *metadata.Topic) wire.KafkaTopic {
	factor := a.Catalog.ReplicationFactor(t)
	if len(t.Partitions) > 0 { // as Kafka's tools count it
		factor = len(t.Partitions[0].Target())
	}
	mirror, state := mirrorOfTopic(a.Catalog, t)
	return wire.KafkaTopic{
		Name: t.Kafka.Name, StreamID: t.Stream, Stream: a.Catalog.StreamByID(t.Stream).Name, TopicID: t.ID, Topic: t.Name,
		PartitionsCount: uint32(len(t.Partitions)), ReplicationFactor: uint32(factor), Mirror: mirror, MirrorState: state,
	}
}

func (a *Access) describe(t *metadata.Topic, configs bool) wire.KafkaTopic {
	out := a.summarize(t)
	out.ID = kafkaUUID(a.Catalog.KafkaTopicID(t))
	if configs && a.May(metadata.ActionDescribeConfigs, metadata.TopicResource(t)) {
		for _, e := range a.c.b.TopicConfigs(t) {
			out.Configs = append(out.Configs, wire.KafkaConfig{
				Name: e.Name, Value: e.Value, Default: e.Default, Explicit: e.Explicit, Effective: e.Effective,
				Type: e.Type.String(), Description: e.Doc,
			})
		}
	}
	return out
}

// kafkaUUID formats an ID as Kafka's tools do.
func kafkaUUID(id [16]byte) string { return base64.RawURLEncoding.EncodeToString(id[:]) }

func (a *Access) describePartitions(t *metadata.Topic) (all []wire.KafkaPartition) {
	b := a.c.b
	ctx, cancel := context.WithTimeout(a.c.ctx, conditionWait)
	defer cancel()
	for _, mp := range t.Partitions {
		b.partition(t, mp).PrioritizeStart()
	}
	_ = b.cfg.Router.AwaitStats(ctx, slices.Values([]*metadata.Topic{t})) // a partition without statistics is reported as such
	showOffsets := a.May(metadata.ActionReadOffsets, metadata.TopicResource(t))
	for _, mp := range t.Partitions {
		part := b.partition(t, mp)
		p := b.describeReplicas(mp, kafkaLeader(part).Replica)
		if st, err := part.Stats(); err == nil && showOffsets && p.Leader != wire.NoNode {
			p.Known, p.Start, p.End, p.Bytes = true, st.FirstOffset, st.NextOffset, st.Bytes
		}
		if a.c.restricted() && !a.May(metadata.ActionReadServers, metadata.ClusterResource()) { // as for DescribeLogDirs
			p.Bytes = 0
		}
		all = append(all, p)
	}
	return all
}

// replicaState describes the replicas of a group. leader is the last one known, or negative; it counts only while it has a majority.
func replicaState(mp metadata.Partition, leader int32, alive, inSync func(uint8) bool) wire.KafkaPartition {
	p := wire.KafkaPartition{ID: mp.ID, Leader: wire.NoNode}
	for _, node := range mp.Replicas() {
		if p.Replicas = append(p.Replicas, uint32(node)); !alive(node) {
			p.Offline = append(p.Offline, uint32(node))
		} else if inSync(node) {
			p.InSync = append(p.InSync, uint32(node))
		}
	}
	// During a move the voters may already differ from the members.
	if leader >= 0 && alive(uint8(leader)) && (len(p.Replicas) > 2*len(p.Offline) || mp.Moving()) {
		p.Leader = uint32(leader)
	}
	return p
}

// configureKafkaTopic answers 9034.
func configureKafkaTopic(c *Conn, bound *binding, q *wire.ConfigureKafkaTopic) (wire.Reply, error) {
	a, err := c.accessWith(metadata.KafkaAdmin)
	if err != nil {
		return nil, err
	}
	reply := &wire.KafkaTopicChange{Topic: wire.KafkaTopic{Name: q.Name}}
	changes, err := topicconfig.Changes(q.Configs)
	switch {
	case err != nil:
	case q.Create:
		err = a.createTopic(q, changes, &reply.Topic)
	default:
		err = a.AlterTopicConfigs(c.pinnedContext(bound), q.Name, ConfigAlteration{Changes: changes, ValidateOnly: q.DryRun})
	}
	if refused, ok := errors.AsType[*wire.Refusal](err); ok {
		return &wire.KafkaTopicChange{Refusal: *refused}, nil
	} else if err != nil {
		return nil, err
	}
	// The change is committed even if this node has not applied it in time, or the topic is already gone.
	if t := a.Catalog.KafkaTopic(q.Name); t != nil && !q.DryRun {
		reply.Topic = a.describe(t, true)
	}
	return reply, nil
}

// createTopic sets the counts of out.
func (a *Access) createTopic(q *wire.ConfigureKafkaTopic, configs []topicconfig.Change, out *wire.KafkaTopic) error {
	if err := metadata.CheckCreateOptions(wire.ScopeTopic, q.Options); err != nil {
		return command.Refusef(wire.StatusOf(err), "%s", metadata.ExplainRefusal(err))
	}
	plan, err := a.PlanTopic(NewKafkaTopic{
		Name: q.Name, Partitions: cmp.Or(int(q.PartitionsCount), -1), Factor: cmp.Or(int(q.ReplicationFactor), -1),
		Configs: configs, ValidateOnly: q.DryRun, options: q.Options,
	})
	if err != nil {
		return err
	}
	for _, o := range q.Options {
		if _, twice := plan.body.Options.Get(o.Key); twice {
			return command.Refusef(wire.ErrInvalidOptionValue, "the option %s is also set through its Kafka config", o.Key)
		}
		if metadata.IsSetting(o.Key) || o.Key == metadata.OptKafkaName || o.Key == metadata.OptReplicationFactor {
			return command.Refusef(wire.ErrUnsupportedOptionKey, "%s is not an option of a topic that is created by its Kafka name", o.Key)
		}
	}
	plan.body.Options = slices.Concat(plan.body.Options, q.Options)
	out.PartitionsCount, out.ReplicationFactor = uint32(plan.Partitions), uint32(plan.Factor)
	if q.DryRun {
		return nil
	}
	return a.CreatePlanned(a.c.ctx, plan)
}

// deleteRecords answers 9035 through the partition's primary.
func deleteRecords(c *Conn, bound *binding, q *wire.DeleteRecords) (wire.Reply, error) {
	b := c.b
	a, err := c.accessWith(metadata.KafkaAdmin)
	if err != nil {
		return nil, err
	}
	t, err := a.CurrentTopic(q.Name, metadata.ActionDeleteTopic)
	if err = cmp.Or(a.Catalog.CheckPins(bound.pins), err); err != nil {
		return nil, err
	}
	refuse := func(code wire.ErrorCode, reason string) (wire.Reply, error) {
		return &wire.DeletedRecords{Refusal: wire.Refusal{Code: code, Reason: reason}}, nil
	}
	part := b.findPartition(t, q.Partition)
	switch {
	case part == nil:
		return nil, errNoPartition
	case !t.Kafka.Deletes():
		return refuse(wire.ErrInvalidOptionValue, "the cleanup.policy of the topic does not include delete")
	}
	ctx, cancel := context.WithTimeout(c.ctx, commitWait)
	defer cancel()
	start, err := b.cfg.Router.DeleteRecords(ctx, part, int64(q.Before)) // wire.EndOffset becomes store.LatestOffset
	c.audit.deletedRecords(err, a.user, t, q.Partition, int64(q.Before), start)
	switch {
	case errors.Is(err, wire.ErrInvalidOffset):
		return refuse(wire.ErrInvalidOffset, "the offset is beyond the end of the partition")
	case err != nil:
		return nil, err
	}
	b.cfg.Logger.Info("records deleted", "user", b.userName(a.user), "topic", q.Name, "partition", q.Partition, "start", start)
	return &wire.DeletedRecords{Start: start}, nil
}

// KafkaName returns the Kafka name of a topic, or "" if it has none.
func (b *Broker) KafkaName(stream, topic uint32) string {
	if _, t := b.cfg.Metadata.Catalog().Topic(wire.ID(stream), wire.ID(topic)); t != nil {
		return t.Kafka.Name
	}
	return ""
}
