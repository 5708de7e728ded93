package broker

import (
	"cmp"
	"context"
	"errors"

	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/protocol/recordbatch"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/topicconfig"
	"github.com/whippetmq/whippet/wire"
)

// Clients of every protocol manage topics by their Kafka names through these methods. A refusal with a reason is a [*wire.Refusal].

// maxConfigAttempts is how often a change of configs is computed again because the topic was changed concurrently.
const maxConfigAttempts = 5

var errInvalidKafkaName = command.Refusef(wire.ErrInvalidTopicName,
	"a topic name has 1 to 249 of the characters a-z, A-Z, 0-9, '.', '_' and '-', and is not \".\" or \"..\"")

var errAssignmentNeedsUpgrade = command.Refusef(wire.ErrFeatureUnavailable, "replica assignment %s", metadata.NeedsUpgrade)

// Access starts a request that names topics by their Kafka names. Its errors are those of [KafkaConn.Access].
func (c *Conn) Access() (*Access, error) { return (&KafkaConn{c: c}).Access() }

// FindTopic is [Access.CurrentTopic], but refuses a name that no topic can have.
func (a *Access) FindTopic(name string, action metadata.Action) (*metadata.Topic, error) {
	if !metadata.ValidKafkaName(name) {
		if _, err := a.Topic(name, action); errors.Is(err, wire.ErrUnauthorized) {
			return nil, err
		}
		return nil, errInvalidKafkaName
	}
	return a.CurrentTopic(name, action)
}

// CurrentTopic is [Access.Topic], but catches up with the metadata leader before it reports a topic as unknown. librdkafka fails the
// queued records of such a topic, and admin clients take the answer as final.
func (a *Access) CurrentTopic(name string, action metadata.Action) (*metadata.Topic, error) {
	if a.Catalog.KafkaTopic(name) == nil && !a.SyncCatalog() {
		return nil, wire.ErrTransientNotAccepted
	}
	return a.Topic(name, action)
}

// KafkaPartitions returns the number of partitions of a new topic that does not state it.
func (b *Broker) KafkaPartitions() int { return max(1, b.cfg.KafkaPartitions) }

// KafkaBatchLimit returns the limit for a Kafka producer's batch, both as it is stored and unpacked.
func (b *Broker) KafkaBatchLimit() int {
	return int(min(int64(b.MaxKafkaBatch()), recordbatch.MaxUnpackedSize, b.cfg.Memory[memory.Bodies].Size/2))
}

func (b *Broker) configCluster(factor int) topicconfig.Cluster {
	return topicconfig.Cluster{Factor: factor, MaxBatch: b.KafkaBatchLimit(), Supports: b.cfg.Metadata.Catalog().Supports}
}

// ActiveNodes returns the replica ids of the nodes that may get new partitions.
func (b *Broker) ActiveNodes() []uint8 { return b.cfg.Metadata.ActiveNodes() }

// ReplicationFactor returns how many replicas each partition of a topic is to have.
func (b *Broker) ReplicationFactor(t *metadata.Topic) int {
	if factor, explicit := t.ExplicitFactor(); explicit {
		return factor
	}
	return b.Options().Of(wire.ID(t.Stream), t.ID).Replicas
}

// TopicConfigs returns all configs of a topic, sorted by name. It checks no permission.
func (b *Broker) TopicConfigs(t *metadata.Topic) []topicconfig.Entry {
	return b.configCluster(b.ReplicationFactor(t)).Describe(t)
}

// DefaultTopicConfigs returns the configs of a new topic that sets none.
func (b *Broker) DefaultTopicConfigs() []topicconfig.Entry {
	entries := b.configCluster(b.cfg.Metadata.Replicas()).Defaults()
	for i, e := range entries {
		entries[i].Value = cmp.Or(b.cfg.KafkaTopicConfigs[e.Name], e.Value)
	}
	return entries
}

// ConfigAlteration changes the configs of a topic, completely or not at all.
type ConfigAlteration struct {
	Changes []topicconfig.Change
	// Replace deletes all configs that Changes do not set.
	Replace      bool
	ValidateOnly bool
}

// AlterTopicConfigs changes the configs of a topic.
func (a *Access) AlterTopicConfigs(ctx context.Context, name string, alter ConfigAlteration) error {
	b := a.c.b
	// The change is a difference from the topic as read here, so it is rejected if the topic changes first, and is then computed again.
	for range maxConfigAttempts {
		a.SyncCatalog()
		t, err := a.FindTopic(name, metadata.ActionConfigureTopic)
		if err == nil {
			err = a.CheckChangeable(t)
		}
		if err != nil {
			return err
		}
		change, err := b.configCluster(b.ReplicationFactor(t)).Alter(t, alter.Changes, alter.Replace)
		if err == nil {
			err = b.prepareTiering(ctx, change.Settings)
		}
		if err != nil || alter.ValidateOnly {
			return err
		}
		if err := a.configureTopic(ctx, t, change); !errors.Is(err, wire.ErrTransientNotAccepted) {
			return err
		}
	}
	return wire.ErrTransientNotAccepted
}

// NewKafkaTopic defines a topic by its Kafka name.
type NewKafkaTopic struct {
	Name string
	// Partitions and Factor are -1 for the defaults.
	Partitions, Factor int
	// Replicas is optional. It must have Partitions lists of Factor nodes.
	Replicas     metadata.ReplicaLists
	Configs      []topicconfig.Change
	ValidateOnly bool

	options wire.Options // which the caller adds to the plan
}

// TopicPlan is a checked [NewKafkaTopic], with the defaults filled in.
type TopicPlan struct {
	Partitions, Factor int

	body metadata.CreateKafkaTopic
}

// CreateNamedTopic creates a topic, and its stream if that is [metadata.KafkaStream].
func (a *Access) CreateNamedTopic(ctx context.Context, t NewKafkaTopic) error {
	plan, err := a.PlanTopic(t)
	if err != nil || t.ValidateOnly {
		return err
	}
	return a.CreatePlanned(ctx, plan)
}

// PlanTopic checks a new topic. Only for ValidateOnly does it look for the name in this node's catalog. Without ACLs, the same goes for
// the permission.
func (a *Access) PlanTopic(t NewKafkaTopic) (*TopicPlan, error) {
	if a.HasACLs() {
		if err := a.AuthorizeCreate(t.Name); err != nil {
			return nil, err
		}
	}
	b := a.c.b
	nodes := b.cfg.Metadata.NodeCount()
	if t.Partitions == -1 {
		t.Partitions = b.KafkaPartitions()
	}
	switch {
	case !metadata.ValidKafkaName(t.Name):
		return nil, errInvalidKafkaName
	case metadata.ReservedKafkaName(t.Name):
		return nil, command.Refusef(wire.ErrInvalidTopicName, "%s is the name of an internal topic of Kafka, and is reserved", t.Name)
	case len(t.Replicas) > 0 && !a.Catalog.Supports(metadata.AssignedReplicas):
		return nil, errAssignmentNeedsUpgrade
	case t.Partitions < 1 || t.Partitions > wire.MaxPartitionsPerRequest:
		return nil, command.Refusef(wire.ErrInvalidPartitionsCount, "a new topic has 1 to %d partitions", wire.MaxPartitionsPerRequest)
	case t.Factor == 0 || t.Factor < -1 || t.Factor > nodes && nodes > 1:
		return nil, command.Refusef(wire.ErrInvalidReplicationFactor, "replication factor %d is not possible with %d nodes", t.Factor, nodes)
	case t.Factor == -1 || t.Factor > nodes: // a single node stands in for any cluster, and uses the default, which follows the node count
		t.Factor = 0
	}
	plan := &TopicPlan{Partitions: t.Partitions, Factor: cmp.Or(t.Factor, b.cfg.Metadata.Replicas())}
	cluster := b.configCluster(plan.Factor)
	options, settings, err := cluster.Create(b.withDefaultConfigs(cluster, &t), t.options...)
	if err != nil {
		return nil, err
	}
	if t.Factor != 0 {
		options = options.Set(metadata.OptReplicationFactor, wire.Uint32Value(uint32(t.Factor)))
	}
	plan.body = metadata.CreateKafkaTopic{
		Topic: metadata.KafkaTopic{Name: t.Name, Settings: settings}, Partitions: uint32(t.Partitions), Options: options, Replicas: t.Replicas,
	}
	switch {
	case !t.ValidateOnly:
	case !a.SyncCatalog():
		return nil, wire.ErrTransientNotAccepted
	case a.Catalog.KafkaTopic(t.Name) != nil:
		return nil, wire.ErrTopicNameAlreadyExists
	default:
		if err := a.AuthorizeCreate(t.Name); err != nil {
			return nil, err
		}
	}
	if metadata.EnablesTiering(settings) {
		a.SyncCatalog()
		if err := a.AuthorizeCreate(t.Name); err != nil {
			return nil, err
		}
		if err := b.keeper.Prepare(a.c.ctx); err != nil {
			return nil, err
		}
	}
	return plan, nil
}

// PlannedConfigs returns the configs that a planned topic would have.
func (b *Broker) PlannedConfigs(plan *TopicPlan) []topicconfig.Entry {
	options := plan.body.Options
	t := metadata.Topic{Explicit: options, Config: wire.TopicOptionsOf(options, nil), Kafka: plan.body.Topic}
	return b.configCluster(plan.Factor).Describe(&t)
}

// CreatePlanned creates a topic that [Access.PlanTopic] has checked.
func (a *Access) CreatePlanned(ctx context.Context, plan *TopicPlan) error {
	body := plan.body
	body.Actor = a.actor()
	return a.commit(ctx, metadata.OpCreateKafkaTopic, body.Append(nil),
		kafkaCreation{&wire.CreateTopic{Name: body.Topic.Name, PartitionsCount: body.Partitions, Options: body.Options}})
}
