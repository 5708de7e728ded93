package metadata

import (
	"cmp"

	"github.com/whippetmq/whippet/wire"
)

// The object store is checked before a topic becomes tiered. These functions find the requests that need the check.

// EnablesTiering reports whether topic options or settings turn tiering on.
func EnablesTiering(options wire.Options) bool {
	sent, set := options.Get(KafkaRemoteStorage)
	if !set {
		return false
	}
	value, err := parseSetting(wire.Option{Key: KafkaRemoteStorage, Value: sent})
	return err == nil && textOf(value) == "true"
}

// RestoresTieredTopic reports whether the body of an [OpRestoreTopic] has a tiered topic.
func RestoresTieredTopic(body []byte) bool {
	var o RestoreTopic
	return decodeBody(body, o.decode) == nil && o.Topic != nil && o.Topic.Tiered()
}

// TopicOptionsIn returns the options that a request sets for a topic.
func TopicOptionsIn(q wire.Request) wire.Options {
	switch q := q.(type) {
	case *wire.CreateTopic:
		return q.Options
	case *wire.UpdateTopic:
		return q.Options
	case *Update:
		return q.Set
	}
	return nil
}

// MaySetTopicOptions reports false if a request with [TopicOptionsIn] is certain to be denied, or to find no stream or topic.
func (c *Catalog) MaySetTopicOptions(who Subject, q wire.Request) bool {
	var t *Topic
	switch q := q.(type) {
	case *wire.CreateTopic:
		s := c.Stream(q.Stream)
		return s != nil && c.checkCreate(who, s.ID, cmp.Or(pinnedKafkaName(q.Options), NaturalKafkaName(s.Name, q.Name))).Decision.Allowed()
	case *wire.UpdateTopic:
		_, t = c.Topic(q.Stream, q.Topic)
	case *Update:
		_, t = c.Topic(q.Target, q.Topic)
	}
	return t != nil && c.Authorize(who, ActionConfigureTopic, TopicResource(t)).Allowed()
}
