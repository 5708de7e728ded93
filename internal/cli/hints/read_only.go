package hints

import (
	"errors"
	"fmt"
	"slices"

	"github.com/alecthomas/kong"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/ops/backup"
	"github.com/whippetmq/whippet/internal/ops/localnode"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// ExplainMirrorTopic names the mirror that has made a command's topic read-only. Iggy's protocol reports only an unavailable feature.
func ExplainMirrorTopic(inv *core.Invocation, node *kong.Node, err error) error {
	if inv.Conn == nil || !errors.Is(err, wire.ErrFeatureUnavailable) {
		return err
	}
	topics, _ := inv.Conn.KafkaTopics(inv.Ctx) // without them, the error stays as it is
	for _, t := range topics {
		if t.Mirror != "" && t.MirrorState != wire.MirrorPromoted && actsOnTopic(node, t) {
			return core.WithAdvice(fmt.Sprintf("topic %s is read-only until mirror %s promotes it", t.Name, t.Mirror),
				fmt.Sprintf(`Use the source until then. "whippet mirror status %s" shows what blocks the promotion.`, localnode.Quote(t.Mirror)))
		}
	}
	return explainPendingImport(inv, node, topics, err)
}

// actsOnTopic reports whether a command's arguments name a topic, or its whole stream.
func actsOnTopic(node *kong.Node, t wire.KafkaTopic) bool {
	stream, topic := core.IdentOf(node, "stream"), core.IdentOf(node, "topic")
	if stream == nil {
		return slices.ContainsFunc(node.Positional, func(p *kong.Positional) bool { return p.Target.String() == t.Name })
	}
	names := func(arg *core.Ident, name string, id uint32) bool {
		return arg.Typed == name || arg.Typed == fmt.Sprint(id)
	}
	if topic != nil && topic.Typed == "" {
		return stream.Typed == t.Name
	}
	return names(stream, t.Stream, t.StreamID) && (topic == nil || names(topic, t.Topic, t.TopicID))
}

// explainPendingImport explains an unavailable feature if the command's topic is read-only because of an import or a restore.
func explainPendingImport(inv *core.Invocation, node *kong.Node, topics []wire.KafkaTopic, refusal error) error {
	at := slices.IndexFunc(topics, func(t wire.KafkaTopic) bool { return actsOnTopic(node, t) })
	if at < 0 {
		return refusal
	}
	if t, err := inv.Conn.Topic(inv.Ctx, client.ID(topics[at].StreamID), client.ID(topics[at].TopicID)); err == nil {
		if metadata.IsStaging(t.Derived) {
			return core.WithAdvice(fmt.Sprintf("topic %s is the read-only copy of an unfinished recovery", topics[at].Name),
				`If "whippet backup recover" was interrupted, repeat it, or add --cancel.`)
		}
		if id, pending := backup.PendingRestore(t.Derived); pending {
			return core.WithAdvice(fmt.Sprintf("topic %s is read-only until it is restored from backup %s", topics[at].Name, id),
				`If "whippet backup restore --topic" was interrupted, repeat it, or delete the topic.`)
		}
		if _, pending := t.Derived.Get(metadata.OptImportPending); pending {
			return core.WithAdvice(fmt.Sprintf("topic %s is read-only until its import is finished", topics[at].Name),
				`Use Iggy until "whippet import iggy --final" has succeeded. If Iggy is lost, run it from this cluster into an empty one.`)
		}
	}
	return refusal
}
