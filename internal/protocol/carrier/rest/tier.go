package rest

import (
	"net/url"

	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/wire"
)

// translateTier returns the HTTP request for a command of tiered storage.
func translateTier(q wire.Request) (e exchange) {
	switch q := q.(type) {
	case *wire.GetTieredTopics:
		e = get("/tier/topics", as[apijson.TieredTopics])
	case *wire.GetTieredTopic:
		e = get(topicPath(q.Stream, q.Topic, "tier"), as[apijson.TieredTopic])
	case *wire.GetObjectStore:
		if e = get("/tier", as[apijson.CountedStore]); q.CountUnreferenced {
			e.query = url.Values{"unreferenced": {"true"}}
		}
		e.refused = func(r wire.Refusal) wire.Reply { return &wire.ObjectStore{Refusal: r} }
	case *wire.ClaimObjectStore:
		e = create("/tier/claim", apijson.ClaimOptions(*q), as[apijson.StoreClaim])
		e.refused = func(r wire.Refusal) wire.Reply { return &wire.ClaimedObjectStore{Refusal: r} }
	case *wire.VerifyTier:
		body := apijson.TierRange{Partition: q.Partition, From: q.From, Deep: q.Deep}
		e = create(topicPath(q.Stream, q.Topic, "tier", "verify"), body, as[apijson.TierVerification])
		e.refused = func(r wire.Refusal) wire.Reply { return &wire.VerifiedTier{Refusal: r} }
	}
	return e
}
