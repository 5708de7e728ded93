package http

import (
	"github.com/whippetmq/whippet/internal/node/admin/tieradmin"
	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/wire"
)

func getObjectStore(c *call) error {
	c.refuseUnknown("unreferenced")
	count := c.boolQuery("unreferenced", false)
	return answerAccess(c, &wire.GetObjectStore{CountUnreferenced: count}, func(r *wire.ObjectStore) (any, wire.Refusal) {
		return apijson.CountedStore{
			ObjectStore: apijson.ObjectStore(r.ObjectStoreStatus), Unreferenced: (*apijson.UnreferencedObjects)(r.Unreferenced),
		}, r.Refusal
	})
}

func claimObjectStore(c *call) error {
	var b apijson.ClaimOptions
	if c.refuseUnknown(); c.r.ContentLength != 0 {
		c.body(&b)
	}
	return answerAccess(c, &wire.ClaimObjectStore{AllowEmpty: b.AllowEmpty}, func(r *wire.ClaimedObjectStore) (any, wire.Refusal) {
		return apijson.StoreClaim{Removed: r.Removed}, r.Refusal
	})
}

func getTieredTopics(*call) *wire.GetTieredTopics { return &wire.GetTieredTopics{} }

func getTieredTopic(c *call) *wire.GetTieredTopic {
	return &wire.GetTieredTopic{Stream: c.stream(), Topic: c.topic()}
}

func verifyTier(c *call) error {
	var b apijson.TierRange
	c.refuseUnknown()
	c.body(&b, "partition_id")
	q := &wire.VerifyTier{Stream: c.stream(), Topic: c.topic(), Partition: b.Partition, From: b.From, Deep: b.Deep}
	return answerAccess(c, q, func(r *wire.VerifiedTier) (any, wire.Refusal) {
		return apijson.TierVerificationOf(&r.TierVerification), r.Refusal
	})
}

// tiered adds the metrics of tiered storage. A node without an object store has none.
func (s series) tiered(from *tieradmin.Service) {
	m := from.TierMetrics()
	if m == nil {
		return
	}
	for _, t := range m.Topics {
		of := []string{"stream", t.Stream, "topic", t.Topic}
		s.gauge("whippet_tiered_bytes", "Bytes in the object store, for the partitions that this node leads.", float64(t.RemoteBytes), of...)
		s.gauge("whippet_tiered_local_bytes", "Bytes on disk, for the tiered partitions that this node leads.", float64(t.LocalBytes), of...)
		s.gauge("whippet_tiered_objects", "Objects of the partitions that this node leads.", float64(t.Objects), of...)
		s.gauge("whippet_tiered_pending_bytes", "Bytes of sealed segments that await upload.", float64(t.PendingBytes), of...)
		s.gauge("whippet_tiered_pending_age_seconds", "Longest wait of a partition for its next upload.", float64(t.PendingAge)/1e6, of...)
	}
	for _, r := range m.Requests {
		of := []string{"operation", r.Operation, "result", r.Result}
		s.count("whippet_tiered_requests_total", "Requests to the object store: put, get, list or delete; ok, missing, canceled or error.",
			r.Count, of...)
		s.durations("whippet_tiered_request_duration_seconds", "Latency of the object store; for reads, to the first byte.", r.Durations, of...)
	}
	s.count("whippet_tiered_cache_hits_total", "Reads of offloaded data that were served from memory.", m.Cache.Hits)
	s.count("whippet_tiered_cache_misses_total", "Reads of offloaded data that waited for the object store.", m.Cache.Misses)
	s.gauge("whippet_tiered_missing_objects", "Objects that are missing, corrupt or archived; 0 except on the controller.",
		float64(m.Store.MissingObjects))
	s.gauge("whippet_tiered_foreign_claims", "Claims of other clusters on the object store; 0 except on the controller.",
		float64(m.Store.ForeignClaims))
	s.gauge("whippet_tiered_collection_failing", "1 if the controller's last claim, recovery point or garbage collection failed.",
		number(m.Store.Error != ""))
	if at := m.Store.LastCollection; at != 0 {
		s.gauge("whippet_tiered_last_collection_timestamp_seconds", "Time of the controller's last garbage collection.", float64(at)/1e6)
	}
}
