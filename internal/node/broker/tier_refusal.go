package broker

import (
	"cmp"
	"errors"
	"slices"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/topicconfig"
	"github.com/whippetmq/whippet/wire"
)

// ExplainTiering replaces the error of a metadata change by the conflict between its options and the topic's tiering, if there is one.
// A forwarded change returns only an error code. A user who may not make the change learns nothing about the topic.
func (a *Access) ExplainTiering(q wire.Request, err error) error {
	option, named := errors.AsType[*metadata.OptionError](err)
	if named && option.Reason == "" || !errors.Is(err, wire.ErrInvalidOptionValue) {
		return err
	}
	if !a.Catalog.MaySetTopicOptions(a.Subject(), q) {
		return err
	}
	t, options := &metadata.Topic{Config: wire.DefaultTopicOptions()}, metadata.TopicOptionsIn(q)
	switch q := q.(type) {
	case *wire.UpdateTopic:
		_, t = a.Catalog.Topic(q.Stream, q.Topic)
	case *metadata.Update:
		_, t = a.Catalog.Topic(q.Target, q.Topic)
		options = slices.Concat(options, q.Reset)
	}
	return cmp.Or(topicconfig.CheckTiering(t, options), err)
}
