package cli

import (
	"cmp"
	"context"
	"errors"

	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

// watchKafkaNames reads the Kafka names of a topic, or of all topics of a stream. The returned function warns of each that has changed
// since. It prints nothing if the server does not list them.
func (inv *invocation) watchKafkaNames(stream, topic ident) (warnOfChanges func()) {
	list := func() []wire.KafkaTopic {
		ctx, cancel := context.WithTimeout(cmp.Or(inv.unpinned, inv.ctx), noticeWait)
		defer cancel()
		topics, _ := inv.conn.KafkaTopics(ctx)
		return topics
	}
	before := map[[2]uint32]string{}
	for _, t := range list() {
		if stream.denotes(t.StreamID, t.Stream) && (topic.text == "" || topic.denotes(t.TopicID, t.Topic)) {
			before[[2]uint32{t.StreamID, t.TopicID}] = t.Name
		}
	}
	return func() {
		for _, t := range list() {
			if old, ok := before[[2]uint32{t.StreamID, t.TopicID}]; ok && old != t.Name {
				inv.warn(`the Kafka name %s is now %s; to keep it for its clients, run "whippet topic update %[2]s --set kafka_name=%[1]s"`, old, t.Name)
			}
		}
	}
}

// explainTopicRename restores the reason for which the rename of a topic or stream was refused. Iggy's protocol has no code for it.
func explainTopicRename(err error) error {
	if code := command.ErrRenameLiftsRevocation; !errors.Is(err, code) && !errors.Is(err, command.Coarse(code)) {
		return err
	}
	return &advisedError{
		"the rename would lift a revocation: a deny ACL covers a topic's Kafka name, but not its new one",
		"Find it with \"whippet acl list\", and add the same deny for the new name first.\n" +
			`Or keep the Kafka name with "whippet topic update TOPIC --set kafka_name=TOPIC".`,
	}
}
