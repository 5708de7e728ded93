package broker

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/topicconfig"
	"github.com/whippetmq/whippet/wire"
)

// Every request that makes a topic tiered first has the object store checked, unless another topic already uses it.

// prepareTieredChange checks the store for a request that is authorized only when it is applied. One that will be denied causes no
// check, whose error could reveal the location.
func (c *Conn) prepareTieredChange(who metadata.Subject, q wire.Request) error {
	if !metadata.EnablesTiering(metadata.TopicOptionsIn(q)) {
		return nil
	}
	ctx, cancel := context.WithTimeout(c.ctx, commitWait)
	defer cancel()
	if !c.b.cfg.Store.SyncMetadata(ctx) {
		return wire.ErrTransientNotAccepted
	}
	if !c.b.cfg.Metadata.Catalog().MaySetTopicOptions(who, q) {
		return nil
	}
	return c.b.cfg.ObjectStore.Prepare(c.ctx)
}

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
