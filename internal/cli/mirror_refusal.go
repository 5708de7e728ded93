package cli

import (
	"errors"
	"fmt"
	"slices"

	"github.com/alecthomas/kong"

	"github.com/whippetmq/whippet/internal/ops/localnode"
	"github.com/whippetmq/whippet/wire"
)

// explainMirrorTopic names the mirror that has made a command's topic read-only. Iggy's protocol reports only an unavailable feature.
func (inv *invocation) explainMirrorTopic(node *kong.Node, err error) error {
	if inv.conn == nil || !errors.Is(err, wire.ErrFeatureUnavailable) {
		return err
	}
	topics, _ := inv.conn.KafkaTopics(inv.ctx) // without them, the error stays as it is
	for _, t := range topics {
		if t.Mirror != "" && t.MirrorState != wire.MirrorPromoted && actsOnTopic(node, t) {
			return &advisedError{fmt.Sprintf("topic %s is read-only until mirror %s promotes it", t.Name, t.Mirror),
				fmt.Sprintf(`Use the source until then. "whippet mirror status %s" shows what blocks the promotion.`, localnode.Quote(t.Mirror))}
		}
	}
	return inv.explainPendingImport(node, topics, err)
}

// actsOnTopic reports whether a command's arguments name a topic, or its whole stream.
func actsOnTopic(node *kong.Node, t wire.KafkaTopic) bool {
	stream, topic := identOf(node, "stream"), identOf(node, "topic")
	if stream == nil {
		return slices.ContainsFunc(node.Positional, func(p *kong.Positional) bool { return p.Target.String() == t.Name })
	}
	names := func(arg *ident, name string, id uint32) bool { return arg.text == name || arg.text == fmt.Sprint(id) }
	if topic != nil && topic.text == "" {
		return stream.text == t.Name
	}
	return names(stream, t.Stream, t.StreamID) && (topic == nil || names(topic, t.Topic, t.TopicID))
}
