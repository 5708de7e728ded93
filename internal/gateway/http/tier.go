package http

import (
	"github.com/whippetmq/whippet/internal/protocol/schema"
	"github.com/whippetmq/whippet/wire"
)

func getObjectStore(c *call) error {
	c.refuseUnknown("unreferenced")
	count := c.values.Get("unreferenced")
	if count != "" && count != "true" && count != "false" {
		c.badRequest("unreferenced must be true or false")
	}
	return answerAccess(c, &wire.GetObjectStore{CountUnreferenced: count == "true"}, func(r *wire.ObjectStore) (any, wire.Refusal) {
		return schema.CountedStore{
			ObjectStore: schema.ObjectStore(r.ObjectStoreStatus), Unreferenced: (*schema.UnreferencedObjects)(r.Unreferenced),
		}, r.Refusal
	})
}

func claimObjectStore(c *call) error {
	var b schema.ClaimOptions
	if c.refuseUnknown(); c.r.ContentLength != 0 {
		c.body(&b)
	}
	return answerAccess(c, &wire.ClaimObjectStore{AllowEmpty: b.AllowEmpty}, func(r *wire.ClaimedObjectStore) (any, wire.Refusal) {
		return schema.StoreClaim{Removed: r.Removed}, r.Refusal
	})
}

func getTieredTopics(*call) *wire.GetTieredTopics { return &wire.GetTieredTopics{} }

func getTieredTopic(c *call) *wire.GetTieredTopic {
	return &wire.GetTieredTopic{Stream: c.stream(), Topic: c.topic()}
}

func verifyTier(c *call) error {
	var b schema.TierRange
	c.refuseUnknown()
	c.body(&b, "partition_id")
	q := &wire.VerifyTier{Stream: c.stream(), Topic: c.topic(), Partition: b.Partition, From: b.From, Deep: b.Deep}
	return answerAccess(c, q, func(r *wire.VerifiedTier) (any, wire.Refusal) {
		return schema.TierVerificationOf(&r.TierVerification), r.Refusal
	})
}
