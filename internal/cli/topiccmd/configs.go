package topiccmd

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/render"
	"github.com/whippetmq/whippet/internal/cli/review"
	"github.com/whippetmq/whippet/internal/ops/spec"
	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/topicconfig"
	"github.com/whippetmq/whippet/wire"
)

type topicAlterConfigCmd struct {
	core.KafkaTopicArg `embed:""`
	Set                core.OptionPairs `name:"set" short:"s" aliases:"add-config" sep:"none" placeholder:"KEY=VALUE" help:"Set a config, such as retention.ms=7d or retention.bytes=1GiB. Repeatable."`
	Delete             []string         `name:"delete" short:"d" aliases:"delete-config" placeholder:"KEY" help:"Restore the default of a config. Repeatable."`
	Append             core.OptionPairs `name:"append" sep:"none" placeholder:"KEY=VALUE" help:"Add an item to a list, such as cleanup.policy=compact. Repeatable."`
	Subtract           core.OptionPairs `name:"subtract" sep:"none" placeholder:"KEY=VALUE" help:"Remove an item from a list. Repeatable."`
	DryRun             bool             `name:"dry-run" aliases:"dry" help:"Check the changes and show what they would delete."`
	Factor             *uint32          `name:"replication-factor" placeholder:"N" help:"Change the number of replicas. It cannot be combined with changes of configs."`
	FromFactor         *uint32          `name:"from-factor" selects:"" placeholder:"N" help:"Apply --replication-factor to all topics with N replicas."`
	review.LimitFlags  `embed:""`
}

type alteredView struct {
	Name    string                `json:"name"`
	DryRun  bool                  `json:"dry_run"`
	Configs []apijson.KafkaConfig `json:"configs"` // those that were named, as they are now; empty after a dry run
	// Deletion is absent if the changes cannot delete records, or the server cannot tell.
	Deletion *apijson.Deletion `json:"deletion,omitempty"`
}

// Run changes the configs, all or none.
func (c *topicAlterConfigCmd) Run(inv *core.Invocation) error {
	if c.Factor != nil || c.FromFactor != nil {
		return c.changeFactor(inv)
	}
	changes, err := c.changes()
	if err != nil {
		return err
	}
	conn, err := inv.Connect()
	if err != nil {
		return err
	}
	deletion, err := c.reviewLimits(inv, changes)
	if err != nil {
		return err
	}
	t, err := conn.ConfigureKafkaTopic(inv.Ctx, wire.ConfigureKafkaTopic{Name: c.Name, Configs: changes, DryRun: c.DryRun})
	if err != nil {
		return inv.KafkaTopicFailed(err, "configure", c.Name)
	}
	v := alteredView{c.Name, c.DryRun, ChangedConfigs(t, changes), deletion}
	if c.DryRun {
		inv.Out.Done(v, "The changes to topic %s are valid; nothing was changed", c.Name)
		return nil
	}
	WarnOfIdleConfigs(inv, v.Configs)
	inv.Out.Done(v, "Updated topic %s: %s", c.Name, configChangeText(v.Configs))
	return nil
}

func (c *topicAlterConfigCmd) changes() (changes []wire.ConfigChange, _ error) {
	for _, flag := range []struct {
		name  string
		op    wire.ConfigOp
		pairs []string
	}{{"set", wire.ConfigSet, c.Set}, {"append", wire.ConfigAppend, c.Append}, {"subtract", wire.ConfigSubtract, c.Subtract}} {
		for _, pair := range flag.pairs {
			key, value, ok := strings.Cut(pair, "=")
			if !ok {
				return nil, core.BadUsage("--%s %q is not KEY=VALUE", flag.name, pair)
			}
			key, value = spec.Config(key, value)
			changes = append(changes, wire.ConfigChange{Op: flag.op, Name: key, Value: value})
		}
	}
	for _, key := range c.Delete {
		changes = append(changes, wire.ConfigChange{Op: wire.ConfigDelete, Name: units.Keyword(key)})
	}
	if len(changes) == 0 {
		return nil, core.BadUsage("nothing to change: specify --set, --delete, --append or --subtract")
	}
	return changes, nil
}

// ChangedConfigs returns the configs of t that changes name.
func ChangedConfigs(t *wire.KafkaTopic, changes []wire.ConfigChange) []apijson.KafkaConfig {
	return slices.DeleteFunc(apijson.KafkaConfigsOf(t), func(c apijson.KafkaConfig) bool {
		return !slices.ContainsFunc(changes, func(change wire.ConfigChange) bool { return change.Name == c.Name })
	})
}

func configChangeText(configs []apijson.KafkaConfig) string {
	texts := make([]string, len(configs))
	for i, c := range configs {
		texts[i] = fmt.Sprintf("%s is %s now", c.Name, cmp.Or(configText(c), "empty"))
	}
	return strings.Join(texts, "; ")
}

// WarnOfIdleConfigs warns of configs that were set, but have no effect.
func WarnOfIdleConfigs(inv *core.Invocation, configs []apijson.KafkaConfig) {
	for _, c := range configs {
		if !c.Effective && c.Source != "default" {
			inv.Warn("%s: %s", c.Name, c.Description)
		}
	}
}

// applyConfigs applies or checks the Kafka configs of --set and --reset for a topic of a stream, and returns those that have changed.
func applyConfigs(inv *core.Invocation, stream, topic string, changes []wire.ConfigChange, dryRun bool) ([]apijson.KafkaConfig, error) {
	if len(changes) == 0 {
		return nil, nil
	}
	t, err := inv.Conn.KafkaTopicOf(inv.Ctx, stream, topic)
	if err == nil {
		t, err = inv.Conn.ConfigureKafkaTopic(inv.Ctx, wire.ConfigureKafkaTopic{Name: t.Name, Configs: changes, DryRun: dryRun})
	}
	if refusal, ok := errors.AsType[*wire.Refusal](err); ok {
		return nil, errors.New(refusal.Reason)
	} else if err != nil {
		return nil, core.NeedsKafkaNames(err)
	}
	changed := ChangedConfigs(t, changes)
	WarnOfIdleConfigs(inv, changed)
	return changed, nil
}

// canConfigure fails if a new topic could not be given Kafka configs.
func canConfigure(inv *core.Invocation, conn *client.Client, configs []wire.ConfigChange) error {
	if len(configs) == 0 {
		return nil
	}
	if _, err := conn.ConfigureKafkaTopic(inv.Ctx, wire.ConfigureKafkaTopic{DryRun: true}); core.NoExtension(err) { // else it refuses the name
		return core.Failed(core.NeedsKafkaNames(err), "set %s", configs[0].Name)
	}
	return nil
}

// createByKafkaNames creates each of c.Topics that it can. options has those of --set, --replication-factor and the limits.
func (c *topicCreateCmd) createByKafkaNames(inv *core.Invocation, options wire.Options) error {
	q := wire.ConfigureKafkaTopic{Create: true, DryRun: c.DryRun}
	if c.Partitions != nil {
		if q.PartitionsCount = *c.Partitions; q.PartitionsCount == 0 {
			return core.BadUsage("a topic with a Kafka name needs at least 1 partition")
		}
	}
	for _, o := range options {
		switch {
		case o.Key == metadata.OptReplicationFactor:
			if _, err := fmt.Sscan(o.Value.String(), &q.ReplicationFactor); err != nil || q.ReplicationFactor == 0 {
				return core.BadUsage("%s must be a positive number, got %q", o.Key, o.Value)
			}
		case strings.Contains(o.Key, ".") || topicconfig.Known(o.Key):
			q.Configs = append(q.Configs, wire.ConfigChange{Name: o.Key, Value: o.Value.String()})
		default:
			q.Options = append(q.Options, o)
		}
	}
	c.Stream = core.Ident{} // it is no stream to resolve
	conn, err := inv.Connect()
	if err != nil {
		return err
	}
	return core.ForEach(inv.Ctx, c.Topics, func(name string) error {
		q.Name = name
		return c.createOne(inv, conn, q)
	})
}

func (c *topicCreateCmd) createOne(inv *core.Invocation, conn *client.Client, q wire.ConfigureKafkaTopic) error {
	t, err := conn.ConfigureKafkaTopic(inv.Ctx, q)
	switch {
	case errors.Is(err, wire.ErrTopicNameAlreadyExists) && c.IfNotExists:
		if t, err = conn.KafkaTopic(inv.Ctx, q.Name); err != nil {
			return inv.KafkaTopicFailed(err, "find", q.Name)
		}
		if err := checkExistingDurability(inv, t, q); err != nil {
			return err
		}
		inv.Out.Done(createdView{KafkaTopic: apijson.KafkaTopicOf(t)}, "Topic %s already exists", q.Name)
		return nil
	case err != nil:
		return inv.KafkaTopicFailed(explainFactor(inv.Ctx, conn, err), "create", q.Name)
	}
	verb := "Created"
	if c.DryRun {
		verb = "Would create"
	}
	WarnOfIdleConfigs(inv, ChangedConfigs(t, q.Configs))
	WarnOfFactor(inv, q.Name, t.ReplicationFactor)
	inv.Out.Done(createdView{apijson.KafkaTopicOf(t), !c.DryRun}, "%s topic %s (%s, %s)",
		verb, q.Name, render.Plural(t.PartitionsCount, "partition"), render.Plural(t.ReplicationFactor, "replica"))
	return nil
}

// checkExistingDurability fails if a topic is less durable than the request that was to create it.
func checkExistingDurability(inv *core.Invocation, t *wire.KafkaTopic, q wire.ConfigureKafkaTopic) error {
	configs, _ := topicconfig.Changes(q.Configs) // the server has checked them
	if !topicconfig.RefusesCaching(configs, q.Options) {
		return nil
	}
	details, err := inv.Conn.Topic(inv.Ctx, t.Stream, t.Topic)
	if err != nil {
		return core.Failed(err, "read the durability of the existing topic %s", q.Name)
	}
	if details.Durability() != wire.DurabilityPersisted {
		return fmt.Errorf(`topic %s exists, but its durability is not persisted: run "whippet topic alter-config %[1]s --set %s=false"`,
			q.Name, wire.OptWriteCaching)
	}
	return nil
}

type createdView struct {
	apijson.KafkaTopic

	Created bool `json:"created"`
}

// readArguments merges the flags of Kafka's tools into the arguments, and reports whether the first argument is a Kafka name.
func (c *topicCreateCmd) readArguments() (byKafkaName bool, err error) {
	if c.Partitions == nil && c.PartitionsFlag == nil && core.IsDigits(string(c.Name)) { // a Kafka name and a count
		c.Partitions = new(uint32)
		if _, err := fmt.Sscanf(string(c.Name), "%d", c.Partitions); err != nil {
			return false, core.BadUsage("%s is too many partitions", c.Name)
		}
		c.Name = ""
	}
	c.Set = append(c.Set, c.Configs...)
	c.Partitions, err = mergeCount("--partitions", c.PartitionsFlag, "the partitions argument", c.Partitions)
	if err == nil {
		c.Factor, err = mergeCount("--replicas", c.Replicas, "--replication-factor", c.Factor)
	}
	switch {
	case err != nil || c.Name == "":
		return c.Name == "", err
	case c.Partitions == nil:
		return false, core.BadUsage("expected \"<partitions>\"")
	case c.DryRun || c.IfNotExists:
		return false, core.BadUsage("--dry-run and --if-not-exists need a Kafka topic name instead of <stream> <name>")
	}
	return false, nil
}

// mergeCount returns the count of a flag, in which -1 is the default as in Kafka, or that of its alternative.
func mergeCount(flag string, n *int32, alternative string, other *uint32) (*uint32, error) {
	switch {
	case n == nil || *n == -1:
		return other, nil
	case other != nil:
		return nil, core.BadUsage("%s and %s are mutually exclusive", flag, alternative)
	case *n < 1:
		return nil, core.BadUsage("%s must be at least 1, or -1 for the default", flag)
	}
	return new(uint32(*n)), nil
}

// reviewLimits returns the preview for the command's document, or nil if there is none.
func (c *topicAlterConfigCmd) reviewLimits(inv *core.Invocation, changes []wire.ConfigChange) (*apijson.Deletion, error) {
	if !review.ConfigsMayDelete(changes) {
		return nil, nil
	}
	if err := inv.PinArguments(); err != nil {
		return nil, err
	}
	if _, err := inv.Conn.ConfigureKafkaTopic(inv.Ctx, wire.ConfigureKafkaTopic{Name: c.Name, Configs: changes, DryRun: true}); err != nil {
		return nil, inv.KafkaTopicFailed(err, "configure", c.Name)
	}
	loss, flags := review.PreviewLoss(inv, c.Name, wire.Preview{}, nil, changes), c.LimitFlags
	if c.DryRun { // it only shows the loss
		flags.Force, flags.Yes = true, true
	}
	return loss.Deletion, flags.AcceptLosses(inv, loss)
}
