package topicadmin

import (
	"context"
	"errors"
	"maps"
	"time"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/node/upkeep"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/internal/state/topicconfig"
	"github.com/whippetmq/whippet/wire"
)

// previewWait is how long a preview waits for primaries. It is below the console's timeout.
const previewWait = 3 * time.Second

var outlookQuery = route.Query[upkeep.Limits, partition.Outlook]{
	Kind: route.QueryOutlook, Effect: command.Read, Primary: true, Request: route.Fixed[upkeep.Limits],
	Reply: func(c *route.Coder, o *partition.Outlook) {
		c.Fixed(&o.Bounds)
		route.FixedList(c, &o.Spans)
	},
}

func (s *Service) runOutlook(_ context.Context, j *route.Job, l upkeep.Limits) (partition.Outlook, error) {
	return s.cfg.Upkeep.Partition(j.Part).Outlook(j.Topic, l)
}

// previewDeletion answers a 9034 with a preview.
func (s *Service) previewDeletion(ctx context.Context, a *broker.Access, q *wire.ConfigureKafkaTopic) (wire.Reply, error) {
	if q.Create || !q.DryRun {
		return nil, command.Refusef(wire.ErrInvalidCommand, "a preview needs a dry run on an existing topic")
	}
	if !a.SyncCatalog() { // stale limits could make the change look harmless
		return nil, wire.ErrTransientNotAccepted
	}
	action, apply := metadata.ActionConfigureTopic, s.applyToTopic
	if q.Preview.Queue != "" {
		action, apply = metadata.ActionPoll, applyToQueue
	} else if q.Preview.Mirror {
		apply = s.applyToMirror
	}
	t, err := a.FindTopic(q.Name, action)
	if err != nil {
		return nil, err
	}
	before := proposal{topic: t}
	if t.ReadOnly() {
		before.mirror = a.Catalog.MirrorByID(t.Mirror.Mirror)
	}
	after := before
	if err := apply(a, q, &after); err != nil {
		return nil, err
	}
	var d wire.Deletion
	if compacts := compactsSooner(&t.Kafka, &after.topic.Kafka); compacts || after.limits().StricterThan(before.limits()) {
		d = s.measureDeletion(ctx, t, after.limits())
		d.Compacts = compacts && (d.Stored > 0 || d.Unknown > 0)
	}
	return &wire.KafkaTopicChange{Topic: wire.KafkaTopic{Name: q.Name, Deletion: &d}}, nil
}

func (s *Service) measureDeletion(ctx context.Context, t *metadata.Topic, limits upkeep.Limits) wire.Deletion {
	ctx, cancel := context.WithTimeout(ctx, previewWait)
	defer cancel()
	items := outlookQuery.Items(store.KeysOf(t), limits)
	_ = outlookQuery.Run(ctx, s.cfg.Router, items) // each item has its status
	var known []partition.Outlook
	for _, item := range items {
		if item.Status == 0 {
			known = append(known, item.Out)
		}
	}
	d := limits.Deletion(known)
	d.Unknown = uint32(len(items) - len(known))
	return d
}

func compactsSooner(before, after *metadata.KafkaTopic) bool {
	was, is := before.Compaction(), after.Compaction()
	return after.Compacted() && (!before.Compacted() || is.MinLag < was.MinLag || is.DeleteRetention < was.DeleteRetention)
}

// proposal is what decides a topic's retention, as a change would leave it. It shares the unchanged objects with the catalog.
type proposal struct {
	topic    *metadata.Topic
	mirror   *metadata.Mirror
	released uint64
}

func (p *proposal) limits() upkeep.Limits {
	l := upkeep.LimitsOf(p.topic, p.mirror)
	l.Released = p.released
	return l
}

func (s *Service) applyToTopic(a *broker.Access, q *wire.ConfigureKafkaTopic, p *proposal) (err error) {
	if err := a.CheckTopic(p.topic, metadata.ConfigureTopic); err != nil {
		return err
	}
	if p.topic, err = a.Catalog.WithOptions(p.topic, q.Options); errors.Is(err, wire.ErrInvalidTopicSize) {
		return command.Refusef(wire.ErrInvalidTopicSize, "max_topic_size must be at least 1 MiB, and at least a segment size that was set")
	} else if err != nil {
		return command.Refusef(wire.StatusOf(err), "%s", metadata.ExplainRefusal(err))
	}
	return s.applyConfigs(q.Configs, p)
}

func (s *Service) applyConfigs(configs []wire.ConfigChange, p *proposal) error {
	changes, err := topicconfig.Changes(configs)
	if err != nil {
		return err
	}
	op, err := s.configCluster(s.ReplicationFactor(p.topic)).Alter(p.topic, changes, false)
	if err == nil {
		p.topic = op.Result(p.topic)
	}
	return err
}

func (s *Service) applyToMirror(_ *broker.Access, q *wire.ConfigureKafkaTopic, p *proposal) error {
	if p.mirror == nil {
		return nil // overrides end with the promotion
	}
	if err := s.applyConfigs(q.Configs, p); err != nil {
		return err
	}
	m := *p.mirror
	p.mirror, m.Configs = &m, withValues(m.Configs, q.Configs)
	if _, set := m.Configs[metadata.KafkaRetentionBytes]; set { // it replaces the source's limit; applyConfigs has copied the topic
		p.topic.Config.MaxTopicSize = wire.Unlimited
	}
	return nil
}

func applyToQueue(a *broker.Access, q *wire.ConfigureKafkaTopic, p *proposal) error {
	sub, err := a.AuthorizedSubscription(acl.Describe, q.Preview.Queue, p.topic)
	if err != nil {
		return err
	}
	before := a.Catalog.Queue(q.Preview.Queue)
	if before == nil {
		return metadata.QueueNotFound(q.Preview.Queue, p.topic)
	}
	after, err := before.WithConfigs(withValues(nil, q.Configs))
	if err == nil && before.Settings.HoldRetention && !after.Settings.HoldRetention {
		p.released = sub.ID
	}
	return err
}

// withValues returns a copy of configs with the values of some changes.
func withValues(configs map[string]string, changes []wire.ConfigChange) map[string]string {
	configs = maps.Collect(maps.All(configs))
	for _, c := range changes {
		configs[c.Name] = c.Value
	}
	return configs
}
