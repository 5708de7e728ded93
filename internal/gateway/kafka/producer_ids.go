package kafka

import (
	"fmt"
	"time"

	"github.com/whippetmq/whippet/internal/broker"
	"github.com/whippetmq/whippet/internal/recordbatch"
	"github.com/whippetmq/whippet/wire"
)

// maxIDLead is how far an unreserved producer id may be ahead of the clock. It is less than the day for which a partition remembers an idle
// producer, so new ids have overtaken such an id when it expires.
const maxIDLead = 12 * time.Hour

// checkProducerID refuses an id above those that will be issued soon. Once a partition had forgotten it, every new producer would pass for
// a forgotten one, which may start at any sequence number. Ids follow the clock in microseconds, so those from before a restore pass.
func checkProducerID(access *broker.KafkaAccess, id int64) error {
	if id < int64(access.Catalog.NextProducerID()) || id < access.Now().Add(maxIDLead).UnixMicro() {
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
