package gateway

import (
	"errors"

	"github.com/whippetmq/whippet/internal/gateway/v012"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

// poll012 serves a poll, a deferred poll or a fetch.
func (c *conn) poll012(h *Header, body []byte, r *Reply) (later bool, err error) {
	var q broker.FetchRequest
	switch h.Code {
	case v012.CodePollMessagesDeferred:
		var poll command.DeferredPoll
		if v012.DecodeDeferredPoll(&poll, body) != nil {
			return false, c.invalid(wire.ErrInvalidCommand)
		}
		if q, err = broker.DeferredPoll(&poll, h.Context); err != nil {
			return false, c.invalid(wire.StatusOf(err))
		}
	case v012.CodeFetchMessages:
		if q.Fetch, err = v012.DecodeFetch(body); err != nil {
			return false, c.invalid(wire.ErrInvalidCommand)
		}
	default:
		if c.poll.PollMessages.Decode(body) != nil {
			return false, c.invalid(wire.ErrInvalidCommand)
		}
		r.polled = true
		return c.client.Poll(&c.poll.PollMessages, &r.poll, r)
	}
	q.Number, r.fetch.reply = h.Request, r
	if h.Stream != nil && q.MaxWait > 0 {
		q.MaxWaiting, q.Ctx = h.Stream.MaxPending, h.Stream.Context() // a client cancels a read by stopping its stream
	}
	_, err = c.f.Broker.Fetches().Start(c.client, q, &r.fetch.Fetched, &r.fetch)
	return err == nil, err
}

// cancel012 cancels the waiting read that has the number in the header. The cancellation itself has no reply: a client would take it for
// that of the read.
func (c *conn) cancel012(h *Header, r *Reply) error {
	r.silent = true
	c.f.Broker.Fetches().Cancel(c.client, h.Client, h.Session, h.Request)
	return nil
}

// fetchResult receives the result of a deferred poll or a fetch.
type fetchResult struct {
	broker.Fetched

	reply *Reply
}

// Done implements broker.Answer.
func (f *fetchResult) Done(o broker.Outcome) {
	r := f.reply
	r.patient, r.silent = o.MayBlock, errors.Is(o.Err, broker.ErrFetchCanceled)
	switch {
	case o.Err != nil:
	case r.code == v012.CodeFetchMessages:
		r.frame = v012.AppendSections(r.frame, f.Sections)
	default:
		s := &f.Sections[0]
		r.frame = v012.AppendPollPrefix(r.frame, s.Partition, s.CurrentOffset, s.Count, s.Context)
	}
	r.c.sink.Reply(r.finish(o.Err))
}
