package review

import (
	"cmp"
	"context"
	"errors"

	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

// WatchKafkaNames reads the Kafka names of a topic, or of all topics of a stream. The returned function warns of each that has changed
// since. It prints nothing if the server does not list them.
func WatchKafkaNames(inv *core.Invocation, stream, topic core.Ident) (warnOfChanges func()) {
	list := func() []wire.KafkaTopic {
		ctx, cancel := context.WithTimeout(cmp.Or(inv.Unpinned, inv.Ctx), core.NoticeWait)
		defer cancel()
		topics, _ := inv.Conn.KafkaTopics(ctx)
		return topics
	}
	before := map[[2]uint32]string{}
	for _, t := range list() {
		if stream.Denotes(t.StreamID, t.Stream) && (topic.Typed == "" || topic.Denotes(t.TopicID, t.Topic)) {
			before[[2]uint32{t.StreamID, t.TopicID}] = t.Name
		}
	}
	return func() {
		for _, t := range list() {
			if old, ok := before[[2]uint32{t.StreamID, t.TopicID}]; ok && old != t.Name {
				inv.Warn(`the Kafka name %s is now %s; to keep it for its clients, run "whippet topic update %[2]s --set kafka_name=%[1]s"`, old, t.Name)
			}
		}
	}
}

// ExplainTopicRename restores the reason for which the rename of a topic or stream was refused. Iggy's protocol has no code for it.
func ExplainTopicRename(err error) error {
	if code := command.ErrRenameLiftsRevocation; !errors.Is(err, code) && !errors.Is(err, command.Coarse(code)) {
		return err
	}
	return core.WithAdvice(
		"the rename would lift a revocation: a deny ACL covers a topic's Kafka name, but not its new one",
		"Find it with \"whippet acl list\", and add the same deny for the new name first.\n"+
			`Or keep the Kafka name with "whippet topic update TOPIC --set kafka_name=TOPIC".`,
	)
}
