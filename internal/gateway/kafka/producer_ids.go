package kafka

import (
	"fmt"

	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/recordbatch"
	"github.com/whippetmq/whippet/wire"
)

// checkProducerID refuses an id above those that will be issued soon. Once a partition had forgotten it, every new producer would pass for
// a forgotten one, which may start at any sequence number. Ids follow the clock in microseconds, so those from before a restore pass.
func checkProducerID(access *broker.Access, id int64) error {
	if id < int64(store.ProducerIDLimit(access.Catalog.NextProducerID(), uint64(access.Now().UnixMicro()))) {
		return nil
	}
	switch current := access.SyncCatalog(); {
	case id < int64(access.Catalog.NextProducerID()):
		return nil
	case !current:
		return wire.ErrTransientNotAccepted
	}
	return fmt.Errorf("%w: producer id %d was never issued", recordbatch.ErrInvalid, id)
}
