package cli

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/internal/cli/output"
	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// A command that may lower a limit first asks the server what the change would delete.

// harmlessValues has the configs and options whose change can delete records, each with a value that never does.
var harmlessValues = map[string]string{
	"retention.ms": "-1", metadata.KafkaRetentionBytes: "-1",
	wire.OptMessageExpiry: fmt.Sprint(uint64(wire.Never)), wire.OptMaxTopicSize: fmt.Sprint(uint64(wire.Unlimited)),
	metadata.KafkaRemoteStorage: "true", wire.QueueHoldRetention: "true",
	metadata.KafkaCleanupPolicy: "", metadata.KafkaDeleteRetention: "", metadata.KafkaMinCompactionLag: "", // they have none
}

// mayDelete reports whether a change needs a preview. An empty value stands for the default.
func mayDelete(key, value string) bool {
	harmless, isLimit := harmlessValues[key]
	return isLimit && (value == "" || value != harmless)
}

func configsMayDelete(changes []wire.ConfigChange) bool {
	return slices.ContainsFunc(changes, func(c wire.ConfigChange) bool { return mayDelete(c.Name, c.Value) })
}

// topicLoss is what a change would delete from one topic.
type topicLoss struct {
	topic    string
	deletion *apijson.Deletion // nil = unknown
	cause    error             // why it is unknown
}

var errNoPreview = errors.New("that needs a TCP, QUIC or WebSocket connection to Whippet 0.5 or later")

// summary is empty only if the change is known to delete nothing.
func (l topicLoss) summary() string {
	if l.deletion == nil {
		return fmt.Sprintf("This may delete records, and the amount is unknown: %v.", l.cause)
	}
	return l.deletion.Summary
}

func unknownLoss(topic string, cause error) topicLoss {
	if cause == nil || noExtension(cause) {
		cause = errNoPreview
	}
	return topicLoss{topic: topic, cause: cause}
}

// previewLoss asks what a change would delete from the topic with a Kafka name.
func (inv *invocation) previewLoss(name string, of wire.Preview, options wire.Options, configs []wire.ConfigChange) topicLoss {
	q := wire.ConfigureKafkaTopic{Name: name, DryRun: true, Options: options, Configs: configs, Preview: &of}
	t, err := inv.conn.ConfigureKafkaTopic(inv.ctx, q)
	if err != nil || t.Deletion == nil {
		return unknownLoss(name, err)
	}
	return topicLoss{topic: name, deletion: new(apijson.DeletionOf(t.Deletion, units.Size))}
}

// limitFlags are the flags of a command that can lower a limit.
type limitFlags struct {
	Force       bool `name:"force" help:"Allow a size limit to delete all records of a partition."`
	confirmFlag `embed:""`
}

// acceptLosses asks a person, and warns a script. Both need --force if a size limit would empty a partition.
func (f limitFlags) acceptLosses(inv *invocation, losses ...topicLoss) error {
	losses = slices.DeleteFunc(losses, func(l topicLoss) bool { return l.summary() == "" })
	if len(losses) == 0 || inv.ctx.Err() != nil {
		return inv.ctx.Err()
	}
	for _, l := range losses {
		if l.deletion != nil && l.deletion.Emptied > 0 && !f.Force {
			return &advisedError{
				fmt.Sprintf("topic %s was not changed. %s", l.topic, l.summary()),
				"Add --force to delete them. Unlike --max-topic-size, the config retention.bytes always keeps a partition's newest segment.",
			}
		}
	}
	for _, l := range losses {
		if f.asks(inv) {
			_, _ = fmt.Fprintln(inv.Stderr, output.Escape("Topic "+l.topic+": "+l.summary()))
		} else if l.deletion != nil || inv.Name != iggyName { // Iggy's servers never have a preview
			inv.warnAlways("topic %s: %s", l.topic, l.summary())
		}
	}
	return f.confirm(inv, "Apply the change?")
}

// reviewLimits covers both requests of the update.
func (c *topicUpdateCmd) reviewLimits(inv *invocation, options wire.Options, configs []wire.ConfigChange) error {
	if !configsMayDelete(configs) && !slices.ContainsFunc(options, func(o wire.Option) bool { return mayDelete(o.Key, o.Value.String()) }) {
		return nil
	}
	t, err := inv.conn.KafkaTopicOf(inv.ctx, c.Stream.name(), c.Topic.name())
	if errors.Is(err, client.ErrNotFound) {
		return failed(err, "update %s", c.topicArgs)
	} else if err != nil {
		return c.acceptLosses(inv, unknownLoss(c.path(), err))
	}
	var first *apijson.Deletion
	if len(options) > 0 && len(configs) > 0 { // retention may run between the two
		first = inv.previewLoss(t.Name, wire.Preview{}, options, nil).deletion
	}
	loss := inv.previewLoss(t.Name, wire.Preview{}, options, configs)
	if errors.Is(loss.cause, wire.ErrInvalidTopicSize) { // with its code, as the update itself would report it
		return failed(wire.ErrInvalidTopicSize, "update %s", c.topicArgs)
	}
	if _, invalid := errors.AsType[*wire.Refusal](loss.cause); invalid || errors.Is(loss.cause, wire.ErrUnauthorized) {
		return failed(loss.cause, "update %s", c.topicArgs)
	}
	if first != nil && loss.deletion != nil && first.Records > loss.deletion.Records {
		loss.deletion = first
		loss.deletion.Summary += " That happens before " + configs[0].Name + " takes effect; to avoid it, set that config first."
	}
	loss.topic = c.path()
	return c.acceptLosses(inv, loss)
}

// reviewLimits returns the preview for the command's document, or nil if there is none.
func (c *topicAlterConfigCmd) reviewLimits(inv *invocation, changes []wire.ConfigChange) (*apijson.Deletion, error) {
	if !configsMayDelete(changes) {
		return nil, nil
	}
	if err := inv.pinArguments(); err != nil {
		return nil, err
	}
	if _, err := inv.conn.ConfigureKafkaTopic(inv.ctx, wire.ConfigureKafkaTopic{Name: c.Name, Configs: changes, DryRun: true}); err != nil {
		return nil, inv.kafkaTopicFailed(err, "configure", c.Name)
	}
	loss, flags := inv.previewLoss(c.Name, wire.Preview{}, nil, changes), c.limitFlags
	if c.DryRun { // it only shows the loss
		flags.Force, flags.Yes = true, true
	}
	return loss.deletion, flags.acceptLosses(inv, loss)
}

// reviewLimits covers all topics of a queue that stops holding records.
func (c *queueUpdateCmd) reviewLimits(inv *invocation, configs map[string]string) error {
	hold, changed := configs[wire.QueueHoldRetention]
	if !changed || !mayDelete(wire.QueueHoldRetention, hold) {
		return nil
	}
	conn, err := inv.connect()
	if err != nil {
		return err
	}
	all, err := conn.AllQueues(inv.ctx)
	if err != nil {
		return c.acceptLosses(inv, unknownLoss(c.path(), err))
	}
	var losses []topicLoss
	for _, q := range all {
		if q.Name != c.Name {
			continue
		}
		if t, err := conn.KafkaTopicOf(inv.ctx, clientName(wire.ID(q.StreamID)), clientName(wire.ID(q.TopicID))); err != nil {
			losses = append(losses, unknownLoss(q.Stream+"/"+q.Topic, err))
		} else {
			losses = append(losses, inv.previewLoss(t.Name, wire.Preview{Queue: q.Name}, nil, setAll(configs)))
		}
	}
	return c.acceptLosses(inv, losses...)
}

// reviewLimits covers the topics that a mirror still copies. m has the new settings.
func (c *mirrorUpdateCmd) reviewLimits(inv *invocation, m *wire.MirrorStatus) error {
	overrides := setAll(m.Settings.Configs)
	resets := slices.ContainsFunc(c.Reset, func(key string) bool { return mayDelete(units.Keyword(key), "") })
	var losses []topicLoss
	for _, t := range m.Topics {
		if t.State == wire.MirrorPromoted {
			continue
		}
		if len(c.Set) > 0 && configsMayDelete(overrides) {
			losses = append(losses, inv.previewLoss(t.Name, wire.Preview{Mirror: true}, nil, overrides))
		}
		if resets {
			losses = append(losses, unknownLoss(t.Name, errors.New("the source's config replaces the override")))
		}
	}
	return c.acceptLosses(inv, losses...)
}

// setAll returns the changes that set configs, sorted by name.
func setAll(configs map[string]string) (changes []wire.ConfigChange) {
	for _, name := range slices.Sorted(maps.Keys(configs)) {
		changes = append(changes, wire.ConfigChange{Name: name, Value: configs[name]})
	}
	return changes
}
