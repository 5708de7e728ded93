package broker

import (
	"context"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// Every request that makes a topic tiered first has the object store checked, unless another topic already uses it.

// prepareTieredChange checks the store for a request that is authorized only when it is applied. One that will be denied causes no
// check, whose error could reveal the location.
func (c *Conn) prepareTieredChange(user uint32, q wire.Request) error {
	if !metadata.EnablesTiering(metadata.TopicOptionsIn(q)) {
		return nil
	}
	ctx, cancel := context.WithTimeout(c.ctx, commitWait)
	defer cancel()
	if !c.b.cfg.Store.SyncMetadata(ctx) {
		return wire.ErrTransientNotAccepted
	}
	if !c.b.cfg.Metadata.Catalog().MaySetTopicOptions(c.subject(user), q) {
		return nil
	}
	return c.b.cfg.ObjectStore.Prepare(c.ctx)
}
