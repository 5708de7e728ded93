package broker

import (
	"context"
	"slices"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// A request that names a topic's durability is answered only once that is in effect, even if it has changed nothing: it may repeat one
// that has timed out.

// afterSwitch delays the answer to an update of a topic that names its durability. It returns answer itself for any other request.
func (b *Broker) afterSwitch(q wire.Request, answer func(metadata.Result)) func(metadata.Result) {
	var stream, topic wire.Identifier
	var options wire.Options
	var name string
	switch q := q.(type) {
	case *wire.UpdateTopic:
		stream, topic, name, options = q.Stream, q.Topic, q.Name, q.Options
	case *metadata.Update:
		stream, topic, name, options = q.Target, q.Topic, q.Name, slices.Concat(q.Set, q.Reset)
	}
	if _, named := options.Get(metadata.WriteCaching); !named {
		return answer
	}
	if name != "" {
		topic = wire.Name(name)
	}
	stream, topic = stream.Clone(), topic.Clone() // the request's memory is reused
	return func(res metadata.Result) {
		if res.Err != nil {
			answer(res)
			return
		}
		confirm := func() {
			res.Err = b.awaitDurability(b.ctx, res.Index, stream, topic)
			answer(res)
		}
		if !b.spawn(confirm) {
			res.Err = wire.ErrTransientNotCommitted
			answer(res)
		}
	}
}

func (b *Broker) awaitDurability(ctx context.Context, index uint64, stream, topic wire.Identifier) error {
	if !b.cfg.Store.AwaitMetadata(ctx, index) {
		return wire.ErrTransientNotCommitted
	}
	_, t := b.cfg.Metadata.Catalog().Topic(stream, topic)
	if t == nil {
		return nil // it has been deleted since
	}
	return b.cfg.Router.AwaitDurability(ctx, t)
}
