package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/node/mirror/source"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/topicconfig"
	"github.com/whippetmq/whippet/wire"
)

// topicsPerDescribe keeps a response to DescribeConfigs below 1 MiB.
const topicsPerDescribe = 250

// sourceConfigs are the effective configs of a topic at the source.
type sourceConfigs = map[string]topicconfig.Foreign

// validateOverrides refuses configs that are invalid or that a mirror cannot override.
func validateOverrides(overrides map[string]string) error {
	if _, set := overrides[metadata.KafkaDeleteRetention]; set {
		return fmt.Errorf("%s cannot be overridden: the source's value tells whether a tombstone was missed", metadata.KafkaDeleteRetention)
	}
	return topicconfig.CheckOverrides(overrides)
}

var errUnverified = errors.New("its new configs are not copied until the source is known to continue its logs")

// syncConfigs gives the topics that are being copied the source's configs and the mirror's overrides. The other unpromoted topics get only
// the overrides, which are the operator's one way to change their retention.
func (s *topicSync) syncConfigs(ctx context.Context) (err error) {
	cat, m := s.mirror()
	if m == nil || s.failovers.Load() > 0 { // a change that is planned from an earlier catalog fails
		return nil
	}
	var problems findings
	var copied map[string]bool
	if !m.Paused {
		copied, err = s.copyConfigs(ctx, cat, m, &problems)
	}
	for _, t := range s.topicsWhere(func(t *metadata.Topic) bool { return len(m.Configs) > 0 && t.ReadOnly() && !copied[t.Kafka.Name] }) {
		op, failure := planOverrides(s.configCluster(t), m, t)
		if op != nil {
			failure = s.configure(ctx, t, op)
		}
		if failure != nil {
			problems.addTopic(t.Kafka.Name, failure)
		}
	}
	if err == nil || len(problems) > 0 {
		s.publish(&s.ofConfigs, problems)
	}
	return err
}

// copyConfigs returns the topics that have the source's configs now.
func (s *topicSync) copyConfigs(ctx context.Context, cat localTopics, m *metadata.Mirror, problems *findings) (map[string]bool, error) {
	listed, err := s.listTopics(ctx)
	if err != nil {
		return nil, err
	}
	copied, reports := map[string]bool{}, sync.OnceValue(func() map[source.Partition]progress { return s.progress(ctx) })
	unverified := func(p source.Partition) bool { return !reports()[p].Verified }
	return copied, s.applyConfigs(ctx, planTopics(cat, m, listed.topics).follow, problems, func(pair topicPair, configs sourceConfigs) error {
		op, refused, err := planConfigs(s.configCluster(pair.local), m, pair, configs)
		for _, why := range refused {
			problems.addTopic(pair.source.name, fmt.Errorf("a config is not copied: %w", why))
		}
		switch {
		case op == nil:
		case pair.local.Mirror.SourceID == [16]byte{} && slices.ContainsFunc(mirroredPartitions(pair.local), unverified):
			err = errUnverified // without topic ids, only the logs reveal a recreation
		default:
			err = s.configure(ctx, pair.local, op)
		}
		copied[pair.source.name] = err == nil
		return err
	})
}

// configure commits a change, and audits the configs that get another value.
func (s *topicSync) configure(ctx context.Context, t *metadata.Topic, op *metadata.ConfigureKafkaTopic) error {
	c, changed := s.configCluster(t), map[string]string{}
	before := c.Describe(t)
	for _, e := range c.Describe(op.Result(t)) {
		if !slices.Contains(before, e) {
			changed[e.Name] = e.Value
		}
	}
	line := topicLine("ConfigureMirrorTopic", t.Kafka.Name, "configs", changed)
	return s.commitAudited(ctx, metadata.OpConfigureMirrorTopic, op.Append(nil), line)
}

// applyConfigs calls apply with the source's configs of each topic. An error that concerns only one topic is added to problems.
func (s *topicSync) applyConfigs(ctx context.Context, topics []topicPair, problems *findings,
	apply func(topicPair, sourceConfigs) error,
) error {
	for batch := range slices.Chunk(topics, topicsPerDescribe) {
		described, err := s.describeConfigs(ctx, batch)
		if err != nil {
			return fmt.Errorf("read the source's configs: %w", err)
		}
		for _, pair := range batch {
			configs, err := described.of(pair.source)
			if err == nil {
				err = apply(pair, configs)
			}
			if errors.Is(err, wire.ErrTransientNotAccepted) || errors.Is(err, wire.ErrTransientNotCommitted) || errors.Is(err, errIncompleteTopic) {
				return err
			} else if err != nil {
				s.refuse(pair.source, err)
				problems.addTopic(pair.source.name, err)
			}
		}
	}
	return nil
}

// describedConfigs has the configs of some topics, and their metadata from afterwards. Configs are requested by name, and those of a
// recreated topic could make the copy of its predecessor delete records.
type describedConfigs struct {
	configs map[string]*kmsg.DescribeConfigsResponseResource
	topics  map[string]*kmsg.MetadataResponseTopic
}

func (s *topicSync) describeConfigs(ctx context.Context, topics []topicPair) (d describedConfigs, err error) {
	req, names := kmsg.NewPtrDescribeConfigsRequest(), make([]string, len(topics))
	for i, pair := range topics {
		names[i] = pair.source.name
		req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: names[i],
		})
	}
	resp, err := req.RequestWith(ctx, s.source)
	if err != nil {
		return d, err
	}
	d.configs = map[string]*kmsg.DescribeConfigsResponseResource{}
	for i, r := range resp.Resources {
		d.configs[r.ResourceName] = &resp.Resources[i]
	}
	d.topics, err = s.source.Topics(ctx, names)
	return d, err
}

func (d describedConfigs) of(t *sourceTopic) (sourceConfigs, error) {
	described, after, err := d.configs[t.name], d.topics[t.name], source.ErrOmitted
	if described != nil && after != nil {
		if err = kerr.ErrorForCode(cmp.Or(described.ErrorCode, after.ErrorCode)); err == nil && after.TopicID != t.id {
			err = kerr.InconsistentTopicID
		}
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read its configs (DescribeConfigs): %w", err)
	}
	configs := sourceConfigs{}
	for _, c := range described.Configs {
		if c.Value != nil {
			configs[c.Name] = topicconfig.Foreign{Value: *c.Value, Explicit: c.Source == kmsg.ConfigSourceDynamicTopicConfig}
		}
	}
	return configs, nil
}

// configCluster returns what the configs of a topic depend on; t is nil for a new one.
func (s *topicSync) configCluster(t *metadata.Topic) topicconfig.Cluster {
	cat := s.Store.Catalog()
	c := topicconfig.Cluster{
		Factor: s.Metadata.Replicas(), MaxBatch: s.MaxBatch, Supports: cat.Supports, WriteCaching: s.Metadata.DefaultWriteCaching(),
	}
	if t != nil {
		c.Factor = cat.ReplicationFactor(t)
	}
	return c
}

// planCreation returns the operation that creates a topic with its configs, and as many of its partitions as one operation can.
func planCreation(c topicconfig.Cluster, m *metadata.Mirror, t *sourceTopic, configs sourceConfigs) (*metadata.CreateMirrorTopic, error) {
	changes, _, err := c.Copy(nil, configs, m.Configs) // syncConfigs reports the refused ones
	if err != nil {
		return nil, err
	}
	op := &metadata.CreateMirrorTopic{Mirror: m.ID, SourceID: t.id}
	op.Topic.Name, op.Partitions = t.name, uint32(min(t.partitions, wire.MaxPartitionsPerRequest))
	if op.Options, op.Topic.Settings, err = c.Create(changes); err != nil {
		return nil, err
	}
	if t.native != nil {
		withOverrides(*t.native, m).AddToCreation(op)
	}
	return op, nil
}

// planConfigs returns the operation that updates the configs of a copy, or nil if it would change nothing.
func planConfigs(c topicconfig.Cluster, m *metadata.Mirror, pair topicPair, configs sourceConfigs) (
	_ *metadata.ConfigureKafkaTopic, refused []error, err error,
) {
	changes, refused, err := c.Copy(pair.local, configs, m.Configs)
	if err != nil {
		return nil, nil, err
	}
	op, err := c.Alter(pair.local, changes, true)
	if err != nil {
		return nil, refused, err
	}
	if pair.source.native != nil {
		withOverrides(*pair.source.native, m).AddToChange(&op)
	}
	return changeOf(pair.local, op), refused, nil
}

// planOverrides is planConfigs without the source: the other configs keep their values.
func planOverrides(c topicconfig.Cluster, m *metadata.Mirror, t *metadata.Topic) (*metadata.ConfigureKafkaTopic, error) {
	op, err := c.Alter(t, topicconfig.Overrides(m.Configs), false)
	if err != nil {
		return nil, err
	}
	if _, limited := t.Explicit.Get(wire.OptMaxTopicSize); limited {
		withOverrides(metadata.NativeTopic{Options: t.Explicit}, m).AddToChange(&op)
	}
	return changeOf(t, op), nil
}

// changeOf returns the operation with a topic as its target, or nil if it would change nothing.
func changeOf(t *metadata.Topic, op metadata.ConfigureKafkaTopic) *metadata.ConfigureKafkaTopic {
	if op.KafkaTarget, op.Before = targetOf(t), t.ConfigDigest(); op.Result(t).ConfigDigest() == op.Before {
		return nil
	}
	return &op
}

// withOverrides drops a Whippet topic's size limit if the mirror has one of its own.
func withOverrides(native metadata.NativeTopic, m *metadata.Mirror) *metadata.NativeTopic {
	if _, set := m.Configs[metadata.KafkaRetentionBytes]; set {
		native.Options = native.Options.Clone().Delete(wire.OptMaxTopicSize)
	}
	return &native
}
