package broker

import (
	"context"
	"errors"
	"time"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

const (
	// storeTimeout is below the default request timeout of clients, so that they learn why a store has failed.
	storeTimeout = 25 * time.Second
	// deepVerifyTimeout allows the download of the largest object at 4 MB/s.
	deepVerifyTimeout = 5 * time.Minute
	// maxLoggedName bounds a client's name of an object. Only its end, without the location, identifies the object.
	maxLoggedName = 512
)

// getObjectStore answers 9080.
func getObjectStore(c *Conn, bound *binding, q *wire.GetObjectStore) (wire.Reply, error) {
	if _, err := c.adminAccess(); err != nil {
		return nil, err
	}
	if err := c.caller(bound.user).cluster(metadata.ActionReadServers); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(c.ctx, commitWait)
	defer cancel()
	s, err := c.b.keeper.Status(ctx)
	reply := &wire.ObjectStore{ObjectStoreStatus: wire.ObjectStoreStatus{
		Location: s.Location, Error: s.Error, LastCollection: s.LastCollection,
		ForeignClaims: uint64(s.ForeignClaims), MissingObjects: uint64(s.MissingObjects),
	}}
	if err == nil && q.CountUnreferenced {
		ctx, cancel := context.WithTimeout(c.ctx, storeTimeout)
		defer cancel()
		count, err := c.b.keeper.CountUnreferenced(ctx)
		if err == nil {
			reply.Unreferenced = &count
		}
		return storeReply(reply, &reply.Refusal, err)
	}
	return replyOrRefusal(reply, &reply.Refusal, err)
}

// verifyTier answers 9083. It reveals the store's location, and costs as much as reading the topic, so it needs both permissions.
func verifyTier(c *Conn, bound *binding, q *wire.VerifyTier) (wire.Reply, error) {
	a := c.caller(bound.user)
	if err := a.cluster(metadata.ActionReadServers); err != nil {
		return nil, err
	}
	t, err := a.topic(metadata.ActionPoll, q.Stream, q.Topic)
	switch {
	case err != nil:
		return nil, err
	case q.Partition >= uint32(len(t.Partitions)):
		return nil, errNoPartition
	case !t.Tiered():
		return &wire.VerifiedTier{Refusal: wire.Refusal{Code: wire.ErrInvalidOptionValue, Reason: "the topic is not tiered"}}, nil
	}
	timeout := storeTimeout
	if q.Deep {
		timeout = deepVerifyTimeout
	}
	ctx, cancel := context.WithTimeout(c.ctx, timeout)
	defer cancel()
	page, err := c.b.keeper.Verify(ctx, t, t.Partitions[q.Partition], q.From, q.Deep)
	reply := new(wire.VerifiedTier)
	reply.Objects, reply.Bytes, reply.More, reply.Next = uint64(page.Objects), page.Bytes, page.More, page.Next
	for _, p := range page.Problems {
		reply.Problems = append(reply.Problems, wire.ObjectProblem{Object: p.Object, Start: p.Base, End: p.Next, Cause: p.Cause, Local: p.Local})
	}
	return storeReply(reply, &reply.Refusal, err)
}

// claimObjectStore answers 9084. It catches up with the metadata leader, because a claim is not authorized again there.
func claimObjectStore(c *Conn, bound *binding, q *wire.ClaimObjectStore) (wire.Reply, error) {
	a, err := c.adminAccess()
	if err != nil {
		return nil, err
	}
	if !a.SyncCatalog() {
		return nil, wire.ErrTransientNotAccepted
	}
	if err := c.caller(bound.user).cluster(metadata.ActionManageServers); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(c.ctx, storeTimeout)
	defer cancel()
	removed, err := c.b.keeper.Claim(ctx, q.AllowEmpty)
	var outcome error
	if err != nil {
		outcome = wire.ErrTransientNotCommitted // some claims may have been deleted
	} else {
		c.b.cfg.Logger.Info("object store claimed", "user", c.b.userName(bound.user), "address", c.peer.Address.String())
	}
	c.audit.change(outcome, 0, bound.user, "ClaimObjectStore", metadata.ClusterResource(), "removed_claims", removed)
	reply := &wire.ClaimedObjectStore{Removed: uint64(removed)}
	return storeReply(reply, &reply.Refusal, err)
}

// giveUpObject answers 9085. It catches up with the metadata leader, because the primary does not authorize it again. It needs no pin:
// an object's name has the incarnation of its partition.
func giveUpObject(c *Conn, bound *binding, q *wire.GiveUpObject) (wire.Reply, error) {
	if !c.b.syncCatalogFor(c.ctx, q) {
		return nil, wire.ErrTransientNotAccepted
	}
	a := c.caller(bound.user)
	if err := a.cluster(metadata.ActionManageServers); err != nil {
		return nil, err
	}
	t, err := a.topic(metadata.ActionDeleteTopic, q.Stream, q.Topic)
	if err != nil {
		return nil, err
	}
	mp, exists := t.Partition(q.Partition)
	if !exists {
		return nil, errNoPartition
	}
	ctx, cancel := context.WithTimeout(c.ctx, 2*deepVerifyTimeout)
	defer cancel()
	object := q.Object[max(0, len(q.Object)-maxLoggedName):]
	if err = c.b.keeper.GiveUp(ctx, t, mp, object, q.Force); err == nil {
		c.b.cfg.Logger.Warn("tiered object given up", "topic", t.Kafka.Name, "partition", mp.ID, "object", object,
			"user", c.b.userName(bound.user))
	}
	c.audit.change(err, 0, bound.user, "GiveUpObject", metadata.TopicResource(t), "partition", mp.ID, "object", object)
	reply := new(wire.GivenUpObject)
	return storeReply(reply, &reply.Refusal, err)
}

// storeReply is replyOrRefusal with one code for all of the keeper's refusals.
func storeReply(reply wire.Reply, refusal *wire.Refusal, err error) (wire.Reply, error) {
	if refused, ok := errors.AsType[*wire.Refusal](err); ok {
		*refusal = wire.Refusal{Code: wire.ErrObjectStore, Reason: refused.Reason}
	} else if err != nil {
		return nil, err
	}
	return reply, nil
}
