package route

import (
	"context"
	"errors"

	"github.com/whippetmq/whippet/internal/cluster"
	"github.com/whippetmq/whippet/internal/store"
	"github.com/whippetmq/whippet/wire"
)

// strictPollVersion is the cluster version from which a forwarded poll can be [store.Poll.Strict].
const strictPollVersion = 9

// Poll executes a poll on the local replica or, if it needs the primary and forward is set, on the primary's node.
// The results are those of [store.Poll.Execute].
func (r *Router) Poll(ctx context.Context, q *store.Poll, forward bool, out *store.Polled) (later bool, err error) {
	if ok, err := q.Prepare(ctx, out); !ok {
		return false, err
	}
	if forward && !q.Servable(ctx) {
		switch local, err := r.forwardPoll(ctx, q, out); {
		case q.MayBeEmpty() && errors.Is(err, wire.ErrTransientNotAccepted):
			return false, nil // there is no primary, and an error would make the client leave this node and its group
		case !local:
			return false, err
		}
	}
	q.Fallback = true
	later, err = q.Execute(ctx, out)
	if unreadable, ok := errors.AsType[*store.ReadError](err); ok {
		if local, err := r.forwardPoll(ctx, q, out); local || err != nil {
			return false, unreadable.Report()
		}
		return false, nil
	}
	return later, err
}

// forwardPoll has the primary read and commit. local means that this node has become the primary, and nothing was read.
func (r *Router) forwardPoll(ctx context.Context, q *store.Poll, out *store.Polled) (local bool, err error) {
	res, err := q.Budget.Reserve(ctx, min(q.MaxBytes, store.MaxUnwritten))
	if err != nil {
		return false, err
	}
	body := le.AppendUint32(q.Request.Append(nil), uint32(res.Bytes)) // the reply must fit the reservation
	if q.Strict && r.cfg.Store.Catalog().Version() >= strictPollVersion {
		body = le.AppendUint32(body, uint32(q.MaxFirst))
	}
	reply, err := r.callPrimary(ctx, q.Part, r.clientRequest(q.Part, q.Origin, wire.CodePollMessages, 0, body))
	if reply == nil {
		res.Cancel()
		return err == nil, err
	}
	err = out.DecodeRemote(reply.Payload)
	res.Charge(out, !q.Browse)
	return false, err
}

func (r *Router) servePoll(ctx context.Context, req *cluster.Request, answer func(*cluster.Reply)) *cluster.Reply {
	part, rejected := r.ledPartition(ctx, req)
	if rejected != nil {
		return rejected
	}
	a := &pollAnswer{part: part, answer: answer}
	q := store.Poll{
		Origin: originOf(req), MaxBytes: r.cfg.MaxFrame - wire.HeaderSize - wire.PollReplyPrefix, Budget: r.cfg.Store.NewBudget(nil),
		StrictLast: true, Submit: store.Submit{Inline: true}, To: a, // the sender decides whether its client gets an empty result
	}
	if q.Request.Decode(req.Body) != nil {
		return invalidRequest()
	}
	trailer := req.Body[min(len(q.Request.Append(nil)), len(req.Body)):]
	if len(trailer) >= 4 { // the sender's reservation
		q.MaxBytes = int(min(int64(q.MaxBytes), max(1, int64(le.Uint32(trailer)))))
	}
	if len(trailer) >= 8 {
		q.Strict, q.MaxFirst = true, int(le.Uint32(trailer[4:]))
	}
	var err error
	var prepared, later bool
	if q.Consumer, err = r.findConsumer(part, q.Request.Consumer, req.Client); err == nil {
		prepared, err = q.Prepare(ctx, &a.out)
	}
	if prepared {
		later, err = q.Execute(ctx, &a.out)
	}
	if !later {
		a.Done(store.Outcome{Err: err})
	}
	return nil
}

// pollAnswer replies to a forwarded poll.
type pollAnswer struct {
	part   *store.Partition
	out    store.Polled
	answer func(*cluster.Reply)
}

// Done implements store.Answer.
func (a *pollAnswer) Done(o store.Outcome) {
	p := &a.out
	if o.Err != nil {
		p.Release()
		a.answer(rejection(a.part, o.Err))
		return
	}
	payload := wire.AppendPollPrefix(make([]byte, 0, wire.PollReplyPrefix+p.Bytes), p.PartitionID, p.CurrentOffset, p.Count)
	for _, records := range p.Records() {
		payload = append(payload, records...)
	}
	p.PollResult.Release() // the copy stays charged to the budget until it is written
	a.answer(&cluster.Reply{Payload: payload, Written: p.Release})
}
