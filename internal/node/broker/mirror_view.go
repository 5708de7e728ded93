package broker

import (
	"github.com/whippetmq/whippet/internal/node/mirror"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// MirrorMetrics returns the metrics of the mirror partitions that this node leads.
func (b *Broker) MirrorMetrics() mirror.Metrics { return b.mirrors.Metrics() }

// MayMonitorMirrors reports whether a user may see the metrics of mirrors.
func (c *Conn) MayMonitorMirrors(who Identity) bool {
	return c.callerOf(who).may(metadata.ActionReadServers, metadata.ClusterResource())
}

// TopicMirror returns the name of a topic's mirror and the topic's state in it. Both are empty for other topics.
func (b *Broker) TopicMirror(stream, topic uint32) (string, wire.MirrorState) {
	cat := b.cfg.Metadata.Catalog()
	_, t := cat.Topic(wire.ID(stream), wire.ID(topic))
	return MirrorOfTopic(cat, t)
}

// MirrorOfTopic is [Broker.TopicMirror] for a topic of cat.
func MirrorOfTopic(cat *metadata.Catalog, t *metadata.Topic) (string, wire.MirrorState) {
	if t == nil || t.Mirror == nil {
		return "", ""
	}
	return cat.MirrorByID(t.Mirror.Mirror).Name, t.Mirror.State
}
