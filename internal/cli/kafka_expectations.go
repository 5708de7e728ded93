package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/ops/localnode"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// These checks cover commands of Iggy's CLI that do something else than a Kafka user expects. An executable named iggy skips them.

const trimAdvice = `"whippet topic trim-prefix TOPIC -o end" deletes the records and keeps the offsets`

// warnOfNewTopicID warns before a change that gives a topic, or all topics of a stream, a new Kafka topic id.
func (inv *invocation) warnOfNewTopicID(stream, topic ident, effect string) {
	if inv.Name == iggyName || inv.globals.JSON || inv.globals.Quiet {
		return
	}
	if name := inv.topicOfKafkaClients(stream, topic); name != "" {
		inv.warn("Kafka clients use topic %s. %s, so running consumers can skip new records or fail: restart them. %s", name, effect, trimAdvice)
	}
}

// topicOfKafkaClients returns the name of a selected topic that is in Kafka's stream, has a Kafka group or was named in Kafka's way.
func (inv *invocation) topicOfKafkaClients(stream, topic ident) string {
	if topic.kafkaName != "" {
		return topic.kafkaName
	}
	ctx, cancel := context.WithTimeout(inv.ctx, noticeWait)
	defer cancel()
	all, err := inv.conn.KafkaTopics(ctx)
	if err != nil && stream.text == metadata.KafkaStream { // as over HTTP
		return cmp.Or(topic.text, "*")
	}
	for _, t := range all {
		if !stream.denotes(t.StreamID, t.Stream) || topic.text != "" && !topic.denotes(t.TopicID, t.Topic) {
			continue
		}
		if t.Stream == metadata.KafkaStream {
			return t.Name
		}
		if lags, _ := inv.conn.KafkaGroupLags(ctx, t.Stream, t.Topic); len(lags) > 0 {
			return t.Name
		}
	}
	return ""
}

func (i ident) denotes(id uint32, name string) bool {
	return i.Identifier == wire.ID(id) || i.Identifier == wire.Name(name)
}

// refuseKafkaNamesake stops a change to an Iggy consumer or group if a Kafka group of the topic has its name, and --kind does not decide.
func (inv *invocation) refuseKafkaNamesake(t topicArgs, consumer ident) error {
	if inv.given["kind"] || inv.Name == iggyName {
		return nil
	}
	ctx, cancel := context.WithTimeout(inv.ctx, noticeWait)
	defer cancel()
	groups, err := kafkaReaders(ctx, inv.conn, t)
	if slices.ContainsFunc(groups, func(r reader) bool { return r.name == consumer.text }) {
		return &advisedError{
			fmt.Sprintf("%s is a Kafka group on %s, but this would change an Iggy consumer of that name", consumer, t.path()),
			fmt.Sprintf("For the Kafka group, add --kind kafka-group or use \"whippet group seek %s\". Otherwise add --kind consumer or "+
				"--kind consumer-group.", localnode.Quote(consumer.text)),
		}
	}
	if err != nil && !concealed(err) && !errors.Is(err, client.ErrNotFound) {
		inv.warn("cannot tell whether %s is a Kafka group, which needs --kind kafka-group: %v", consumer, err)
	}
	return nil
}

// warnOfKafkaNamesake is for the deletion of an Iggy group, which is also the last step of its move to a Kafka group of the same name.
func (inv *invocation) warnOfKafkaNamesake(t topicArgs, group ident) {
	if inv.Name == iggyName || inv.globals.JSON || inv.globals.Quiet {
		return
	}
	ctx, cancel := context.WithTimeout(inv.ctx, noticeWait)
	defer cancel()
	if groups, _ := kafkaReaders(ctx, inv.conn, t); slices.ContainsFunc(groups, func(r reader) bool { return r.name == group.text }) {
		inv.warn("this applies to an Iggy group; for the Kafka group, use \"whippet group delete %s\"", localnode.Quote(group.text))
	}
}

// checkDefaultKind covers an offset command that means a standalone consumer only because --kind is missing.
func (a offsetArgs) checkDefaultKind(inv *invocation) error {
	if inv.given["kind"] || inv.Name == iggyName {
		return nil
	}
	if err := inv.refuseKafkaNamesake(a.topicArgs, a.Consumer); err != nil || !a.Consumer.IsName() {
		return err
	}
	if _, err := inv.conn.ConsumerGroup(inv.ctx, a.Stream.name(), a.Topic.name(), a.Consumer.name()); err == nil {
		inv.warn("this changes the standalone consumer %s; for the group of that name, add --kind consumer-group", a.Consumer)
	} else if inv.byKafkaName || a.Stream.text == metadata.KafkaStream {
		inv.warn("this changes the Iggy consumer %s; for a Kafka group, add --kind kafka-group or use \"whippet group seek\"", a.Consumer)
	}
	return nil
}
