package route

import (
	"context"
	"errors"
	"slices"

	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

// minBorrowed is the size from which a reply refers to the memory that its records were read into. Fewer are copied, because they may
// pin a much larger read buffer.
const minBorrowed = 64 << 10

// Poll executes a poll on the local replica. If forward is set, it goes to the primary's node when it needs the primary, or this node has
// no replica. The results are those of [store.Poll.Execute].
func (r *Router) Poll(ctx context.Context, q *store.Poll, forward bool, out *store.Polled) (later bool, err error) {
	for range 2 { // the replica can leave or arrive during the request
		if q.Part != nil {
			later, err = r.pollReplica(ctx, q, forward, out)
			if !later && err == nil && out.Count == 0 && r.outOfTouch(q.Part) {
				out.Release()
				return false, wire.ErrTransientNotAccepted
			}
			if later || out.Count > 0 || q.Part.Serves() {
				if err != nil && r.lostHere(ctx, q.Key.GroupID()) {
					return false, ErrLost
				}
				return later, err
			}
			if err != nil && !errors.Is(err, wire.ErrTransientNotAccepted) {
				return false, err
			}
			out.Release()
			q.Rebind(nil)
		}
		if ok, err := q.Prepare(ctx, out); !ok {
			return false, err
		}
		if r.lostHere(ctx, q.Key.GroupID()) {
			return false, ErrLost
		}
		if !forward {
			break
		}
		local, err := r.forwardPoll(ctx, q, out)
		if !local && !errors.Is(err, wire.ErrTransientNotAccepted) {
			return false, err
		}
		q.Rebind(r.Partition(q.Key).Local())
		if !local && q.MayBeEmpty() { // the replica is starting, and an error would make the client leave its group
			return false, nil
		}
		if !local {
			return false, err
		}
	}
	return false, wire.ErrTransientNotAccepted
}

// outOfTouch reports whether the other nodes may be adding to a partition without this replica. An empty result would keep its consumers
// here.
func (r *Router) outOfTouch(local *store.Partition) bool {
	return local.Running() && local.Follows() && r.Standing().CutOff() && !r.Reachable(local.Leadership().Leader)
}

func (r *Router) pollReplica(ctx context.Context, q *store.Poll, forward bool, out *store.Polled) (later bool, err error) {
	if ok, err := q.Prepare(ctx, out); !ok {
		return false, err
	}
	if forward && !q.Servable(ctx) {
		if q.MayBeEmpty() && r.Partition(q.Key).QuorumLost() {
			return false, nil // a group's member polls its partitions in turn, so holding this poll would delay the others
		}
		switch local, err := r.forwardPoll(ctx, q, out); {
		case q.MayBeEmpty() && errors.Is(err, wire.ErrTransientNotAccepted):
			return false, nil // there is no primary, and an error would make the client leave this node and its group
		case !local:
			return false, err
		}
	}
	q.Fallback = true
	later, err = q.Execute(ctx, out)
	if errors.Is(err, store.ErrNotCurrent) {
		local := true
		if forward && r.primaryServesInstead(q.Key, err) {
			local, err = r.forwardPoll(ctx, q, out)
		}
		if local {
			err = wire.ErrTransientNotAccepted
		}
		return false, err
	}
	if unreadable, ok := errors.AsType[*store.ReadError](err); ok {
		if local, err := r.forwardPoll(ctx, q, out); local || err != nil {
			return false, unreadable.Report()
		}
		return false, nil
	}
	return later, err
}

// primaryServesInstead reports whether a read that the local replica has refused for being behind can go to the primary without waiting
// for one.
func (r *Router) primaryServesInstead(k store.Key, err error) bool {
	return errors.Is(err, store.ErrNotCurrent) && r.Resolve(r.Partition(k), ReadyLeader, new(Cursor)).Kind == Remote
}

// plainStatus replaces [store.ErrNotCurrent] by its status.
func plainStatus(err error) error {
	if errors.Is(err, store.ErrNotCurrent) {
		return wire.ErrTransientNotAccepted
	}
	return err
}

// forwardPoll has the primary read and commit. local means that this node has become the primary, and nothing was read.
func (r *Router) forwardPoll(ctx context.Context, q *store.Poll, out *store.Polled) (local bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, r.cfg.Hold)
	defer cancel()
	part, effect := r.Partition(q.Key), command.Once
	res, err := r.reserveForForwarding(ctx, q, part)
	if err != nil {
		return false, err
	}
	req := r.clientRequest(part, q.Origin, wire.CodePollMessages, 0, r.appendPollLimits(q.Request.Append(nil), q, res.Bytes))
	req.Large = true
	if q.ReadOnly() {
		effect = command.Read
	}
	answered := res.ExemptAfter(CallGrace)
	reply, err := r.forward(ctx, part, effect, req)
	answered()
	if reply == nil {
		res.Cancel()
		return err == nil, err
	}
	err, out.Recycle = out.DecodeRemote(reply.Payload), reply.Recycle
	q.Charge(&res, out)
	if q.Part == nil && reply.Commit != 0 {
		out.End = q.EndAt(reply.Op)
	}
	return false, err
}

// reserveForForwarding reserves memory for the reply to a forwarded poll. The client's other polls need the same budget, so this one holds
// none while it has no destination. It may lose that while it waits for the budget.
func (r *Router) reserveForForwarding(ctx context.Context, q *store.Poll, part *Partition) (store.Reservation, error) {
	for r.AwaitDestination(ctx, part) {
		res, err := q.Budget.Reserve(ctx, min(q.MaxBytes, store.MaxUnwritten))
		if err != nil || r.hasDestination(part) {
			return res, err
		}
		res.Cancel()
	}
	return store.Reservation{}, wire.ErrTransientNotAccepted
}

// appendPollLimits appends the trailer of a forwarded poll: the size u32 that the reply must fit, then for a strict poll MaxFirst u32.
// A node without a replica, and a poll that takes compressed batches, always send MaxFirst, and then MinBytes u32, Strict u8,
// Compressed u8 and Aligned u8.
func (r *Router) appendPollLimits(body []byte, q *store.Poll, reserved int) []byte {
	body = le.AppendUint32(body, uint32(reserved))
	minBytes := q.MinBytes
	if q.Part != nil {
		minBytes = 0 // only a node without a replica passes it on
	}
	switch {
	case q.Part == nil, q.Compressed:
		body = le.AppendUint32(le.AppendUint32(body, uint32(q.MaxFirst)), uint32(minBytes))
		return appendFixed(appendFixed(appendFixed(body, q.Strict), q.Compressed), q.Aligned)
	case q.Strict:
		return le.AppendUint32(body, uint32(q.MaxFirst))
	}
	return body
}

func (r *Router) servePoll(ctx context.Context, req *cluster.Request, answer func(*cluster.Reply)) *cluster.Reply {
	part, rejected := r.ledPartition(ctx, req)
	if rejected != nil {
		return r.rejectRead(ctx, req, rejected)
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
	if len(trailer) >= 13 {
		q.MinBytes, q.Strict = int(le.Uint32(trailer[8:])), trailer[12] != 0
	}
	q.Compressed = len(trailer) >= 14 && trailer[13] != 0
	q.Aligned = len(trailer) >= 15 && trailer[14] != 0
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
	a.answer(polledReply(p))
}

// polledReply takes p over. If the poll saw the partition's end, the reply's commit is 1 and its op the readable end.
func polledReply(p *store.Polled) *cluster.Reply {
	reply := &cluster.Reply{
		Payload: wire.AppendPollPrefix(nil, p.PartitionID, p.CurrentOffset, p.Count), Records: p.Records(), Written: p.Release,
	}
	if p.Bytes < minBorrowed {
		reply.Records = [][]byte{slices.Concat(reply.Records...)}
		p.PollResult.Release() // the copy stays charged to the budget until it is written
	}
	if next, ok := p.End.Next(); ok {
		reply.Op, reply.Commit = next, 1
	}
	return reply
}
