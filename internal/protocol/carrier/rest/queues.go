package rest

import (
	"net/http"
	"net/url"

	"github.com/whippetmq/whippet/internal/protocol/schema"
	"github.com/whippetmq/whippet/wire"
)

// translateQueue returns the HTTP request for one of the six queue commands.
func translateQueue(q wire.Request) (e exchange, err error) {
	pathOf := func(ref wire.QueueRef, below ...any) string {
		if breaksPath(ref.Name) { // a queue has no id to use instead
			err = wire.ErrInvalidIdentifier
		}
		return topicPath(ref.Stream, ref.Topic, "queues", ref.Name) + path(below...)
	}
	done := func([]byte) (wire.Reply, error) { return new(wire.Queues), nil }
	switch q := q.(type) {
	case *wire.ReceiveMessages:
		e = deliver(pathOf(q.QueueRef, "receive"), schema.Receive{
			Count: q.Count, WaitMillis: q.WaitMillis, Acks: schema.AcknowledgementsOf(q.Acks),
		})
		return e, err
	case *wire.AcknowledgeMessages:
		e = deliver(pathOf(q.QueueRef, "acknowledge"), schema.Acknowledge{Acks: schema.AcknowledgementsOf(q.Acks)})
		return e, err
	case *wire.GetQueues:
		switch {
		case q.AllTopics:
			e = get("/queues", as[schema.Queues])
		case q.Name == "":
			e = get(topicPath(q.Stream, q.Topic, "queues"), as[schema.Queues])
		default:
			e = get(pathOf(q.QueueRef), as[schema.Queue])
		}
	case *wire.PutQueue:
		e = exchange{method: http.MethodPut, path: pathOf(q.QueueRef), body: map[string]any{"name": q.Name, "configs": q.Configs}, read: done}
		if !q.Create {
			e.query = url.Values{"create": {"false"}}
		} else if !q.Update {
			e.method, e.path = http.MethodPost, topicPath(q.Stream, q.Topic, "queues")
		}
	case *wire.ResetQueue:
		e = create(pathOf(q.QueueRef, "reset"), schema.QueueResetOf(q.QueuePosition), done)
	case *wire.DeleteQueue:
		e = exchange{method: http.MethodDelete, path: pathOf(q.QueueRef), read: done}
	}
	e.refused = func(r wire.Refusal) wire.Reply { return &wire.Queues{Refusal: r} }
	return e, err
}

func deliver(path string, body any) exchange {
	e := create(path, body, schema.ParseDeliveries)
	e.refused = func(r wire.Refusal) wire.Reply { return &wire.Deliveries{Refusal: r} }
	return e
}
