package gateway

import (
	"github.com/whippetmq/whippet/internal/gateway/v012"
	"github.com/whippetmq/whippet/internal/protocol/paging"
	"github.com/whippetmq/whippet/wire"
)

// page012 serves a request for one page of a list.
func (c *conn) page012(code wire.Code, body []byte, r *Reply) error {
	q, err := v012.DecodePageRequest(code, body)
	if err != nil {
		return c.invalid(wire.ErrInvalidCommand)
	}
	r.rememberStream(q.Request)
	return c.getWith(q, r, func(payload wire.Reply, _ error) {
		if page, ok := payload.(*paging.Reply); ok {
			r.appendPage012(page)
		}
	})
}

// rememberStream records the stream of a request whose reply describes topics.
func (r *Reply) rememberStream(q wire.Request) {
	switch q := q.(type) {
	case *wire.GetTopic:
		r.stream = q.Stream
	case *wire.GetTopics:
		r.stream = q.Stream
	}
}

// appendPage012 appends a page. Its entries have the layout of the whole list.
func (r *Reply) appendPage012(page *paging.Reply) {
	switch list := page.Reply.(type) {
	case *wire.Streams:
		r.frame = v012.AppendPageHeader(r.frame, page.Next, len(list.Streams))
		r.appendPayload012(list)
	case *wire.Users:
		r.frame = v012.AppendPageHeader(r.frame, page.Next, len(list.Users))
		r.appendPayload012(list)
	case *wire.Groups:
		r.frame = v012.AppendPageHeader(r.frame, page.Next, len(list.Groups))
		r.appendPayload012(list)
	case *wire.Topics:
		r.completeTopics012(r.stream, list.Topics)
		r.frame = v012.AppendPageHeader(r.frame, page.Next, len(list.Topics))
		r.frame = v012.AppendTopicList(r.frame, list.Topics)
	case *wire.TopicDetails:
		r.frame = v012.AppendPageHeader(r.frame, page.Next, len(list.Partitions))
		r.frame = v012.AppendPartitions(r.frame, r.version, list.Partitions, r.c.f.Broker.PlacementsInSync(r.stream, list))
	}
}

func (r *Reply) completeTopics012(stream wire.Identifier, topics []wire.Topic) {
	options := r.c.f.Broker.Options()
	for i := range topics {
		completeTopic012(options, stream, &topics[i])
	}
}
