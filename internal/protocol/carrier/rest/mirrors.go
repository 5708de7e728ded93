package rest

import (
	"encoding/json"
	"net/http"

	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/wire"
)

// translateMirror returns the HTTP request for one of the four mirror commands.
func translateMirror(q wire.Request) (e exchange) {
	refused := func(r wire.Refusal) wire.Reply { return &wire.Mirrors{Refusal: r} }
	switch q := q.(type) {
	case *wire.GetMirrors:
		if e = get("/mirrors", as[apijson.Mirrors]); q.Name != "" {
			e = get(path("mirrors", q.Name), as[apijson.Mirror])
		}
	case *wire.PutMirror:
		if e = create("/mirrors", apijson.MirrorSettingsOf(q.Settings), readMirror); !q.Create {
			e.method, e.path = http.MethodPut, path("mirrors", q.Settings.Name)
		}
	case *wire.ControlMirror:
		body := apijson.MirrorControl{Topics: q.Topics, AcceptGaps: q.AcceptGaps, DenyWrites: q.DenyWrites, Force: q.Force}
		if e = create(path("mirrors", q.Name, string(q.Action)), body, readMirror); q.Action == wire.MirrorDelete {
			e.method, e.path, e.body = http.MethodDelete, path("mirrors", q.Name), nil
		}
	case *wire.VerifyMirror:
		body := apijson.MirrorRange{Topic: q.Topic, Partition: q.Partition, From: q.From}
		e = create(path("mirrors", q.Name, "verify"), body, as[apijson.MirrorVerification])
		refused = func(r wire.Refusal) wire.Reply { return &wire.VerifiedMirror{Refusal: r} }
	}
	e.refused = refused
	return e
}

// readMirror reads the response to a change, which is empty except after a promotion or failover.
func readMirror(answer []byte) (wire.Reply, error) {
	if len(answer) == 0 {
		return new(wire.Mirrors), nil
	}
	return as[apijson.Mirror](answer)
}

// refusalWithReason returns the code and reason of an error response. It returns nil if the client has to react to the status instead, by
// logging in or retrying, or if the response has no code of the protocol.
func refusalWithReason(status int, answer []byte) *wire.Refusal {
	if status == http.StatusUnauthorized || status == http.StatusForbidden || status >= http.StatusServiceUnavailable {
		return nil
	}
	var b struct {
		ID     wire.ErrorCode
		Reason string
	}
	if json.Unmarshal(answer, &b) != nil || b.ID == 0 || int(b.ID) == status {
		return nil
	}
	return &wire.Refusal{Code: b.ID, Reason: b.Reason}
}
