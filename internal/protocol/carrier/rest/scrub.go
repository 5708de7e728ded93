package rest

import (
	"net/url"

	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/wire"
)

// translateScrub returns the HTTP request for a command of the scrub.
func translateScrub(q wire.Request) (e exchange) {
	switch q := q.(type) {
	case *wire.GetScrub:
		e = get("/cluster/scrub", as[apijson.ScrubStatus])
		e.query = url.Values{"node": {q.Node}}
	case *wire.StartScrub:
		e = create("/cluster/scrub", apijson.ScrubOptions(*q), as[apijson.ScrubStatus])
	}
	e.refused = func(r wire.Refusal) wire.Reply { return &wire.ScrubStatus{Refusal: r} }
	return e
}
