package broker

import (
	"context"
	"fmt"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// getImportTarget answers 9088.
func getImportTarget(c *Conn, bound *binding, _ *wire.GetImportTarget) (wire.Reply, error) {
	a := c.caller(bound.user)
	if err := a.authorizeBackup(); err != nil {
		return nil, err
	}
	if !a.cat.Supports(metadata.ImportedObjects) {
		return nil, wire.ErrFeatureUnavailable
	}
	id := a.cat.StoreIdentity()
	return &wire.ImportTarget{
		Location: c.b.keeper.LocalStatus().Location, Cluster: fmt.Sprintf("%x", id.Cluster), Marker: id.Store, Keys: c.b.cfg.Store.KeyIDs(),
	}, nil
}

// importObjects answers 9089.
func importObjects(c *Conn, bound *binding, q *wire.ImportObjects) (wire.Reply, error) {
	_, t, err := backedUpTopic(c, bound, metadata.Action{Rule: metadata.RuleManageTopic, Operation: acl.Write}, q.StreamID, q.TopicID)
	if err != nil {
		return nil, err
	}
	mp, exists := t.Partition(q.PartitionID)
	if !exists {
		return nil, errNoPartition
	}
	ctx, cancel := context.WithTimeout(c.ctx, storeTimeout)
	defer cancel()
	err = c.b.cfg.Router.ImportObjects(ctx, t, mp, q.Objects)
	c.audit.change(err, 0, bound.user, "ImportObjects", metadata.TopicResource(t), "partition", mp.ID)
	return nil, err
}
