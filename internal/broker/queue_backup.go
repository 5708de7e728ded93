package broker

import (
	"github.com/whippetmq/whippet/internal/metadata"
	"github.com/whippetmq/whippet/internal/store"
	"github.com/whippetmq/whippet/wire"
)

// restoreQueue answers 9056.
func restoreQueue(c *Conn, bound *binding, m *wire.RestoreQueue) (wire.Reply, error) {
	reply := new(wire.Queues)
	return queueReply(reply, &reply.Refusal, c.restoreEntry(bound, metadata.OpRestoreQueue, m.Entry))
}

// restoreQueueOffset restarts a restored queue at its offset in a partition.
func restoreQueueOffset(c *Conn, part store.Key, o wire.RestoredOffset) error {
	a, err := c.KafkaAccess()
	if err != nil {
		return err
	}
	t, _, exists := part.Find(a.Catalog)
	if !exists {
		return wire.ErrPartitionNotFound
	}
	s, err := a.authorizedSubscription(metadata.ResetQueue, o.Name, t)
	if err != nil {
		return err
	}
	at := wire.QueuePosition{To: wire.QueueToOffset, Value: o.Offset, Partition: wire.SomePartition(part.ID)}
	return c.b.cfg.Router.ResetQueue(c.ctx, s, at)
}
