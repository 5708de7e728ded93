package broker

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/internal/cluster"
	"github.com/whippetmq/whippet/internal/memory"
	"github.com/whippetmq/whippet/internal/metadata"
	"github.com/whippetmq/whippet/internal/partition"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/wire"
)

// maxServed is how many requests of other nodes are served at a time; more are not
// taken, which they know, and wait.
const maxServed = 1 << 14

// serving are the books of what is served for other nodes.
type serving struct {
	*memory.Account

	requests atomic.Int64
}

// Serve implements cluster.Server.
func (b *Broker) Serve(_ uint64, r *cluster.Request, answer func(*cluster.Reply)) {
	size := int64(len(r.Body))
	if b.serving.requests.Add(1) > maxServed || !b.serving.Take(size) {
		b.serving.requests.Add(-1)
		b.counters.NotTaken.Add(1)
		answer(nil)
		return
	}
	answered := func(reply *cluster.Reply) {
		b.serving.requests.Add(-1)
		b.serving.Give(size)
		answer(reply)
	}
	b.counters.Served.Add(1)
	// A goroutine each: it may wait, and checks checksums, and others must not wait for it.
	if !b.spawn(func() { b.serve(r, answered) }) {
		answered(nil)
	}
}

func (b *Broker) serve(r *cluster.Request, answer func(*cluster.Reply)) {
	ctx, cancel := context.WithTimeout(b.ctx, min(max(r.Wait, 0), commitWait))
	defer cancel()
	switch {
	case r.Operation == wire.OpSendMessages:
		b.serveSend(ctx, r, answer)
	case r.Operation == wire.OpStoreConsumerOffset, r.Operation == wire.OpDeleteConsumerOffset,
		r.Operation == wire.OpNonReplicated && r.Code == wire.CodePollMessages:
		b.serveClient(ctx, r, answer)
	case r.Operation == wire.OpNonReplicated && r.Code == cluster.CodeCommitted:
		answer(b.serveCommitted(ctx, r))
	case r.Operation == wire.OpNonReplicated && r.Code == cluster.CodeTransfer:
		answer(b.serveTransfer(ctx, r))
	case r.Operation == wire.OpNonReplicated && r.Code == cluster.CodeGroups:
		answer(&cluster.Reply{Payload: cluster.AppendReports(nil, b.reports(ctx))})
	case r.Operation == wire.OpNonReplicated && r.Code == cluster.CodeApplied:
		answer(b.serveApplied(ctx, r))
	case r.Operation == wire.OpNonReplicated && r.Code == cluster.CodeFlush:
		answer(b.serveFlush(ctx, r))
	case r.Operation == wire.OpNonReplicated && r.Code == cluster.CodeFigures:
		answer(&cluster.Reply{Payload: b.ownFigures().Append(nil)})
	case r.Operation == wire.OpNonReplicated && r.Code == cluster.CodeCondition:
		answer(&cluster.Reply{Payload: []byte(b.Readiness().String())})
	case metadata.Accepts(r.Operation):
		b.serveCommand(ctx, r, answer)
	default:
		answer(&cluster.Reply{Status: wire.ErrInvalidCommand})
	}
}

// led finds the partition of a request, when this node leads it; else the reply
// that refuses the request.
func (b *Broker) led(ctx context.Context, r *cluster.Request) (*Partition, *cluster.Reply) {
	if b.position() < r.Position {
		wait, cancel := context.WithTimeout(ctx, readWait)
		err := b.cfg.MetadataGroup.WaitApplied(wait, r.Position)
		cancel()
		if err != nil {
			return nil, cluster.Refusal(cluster.Hint{})
		}
	}
	part := b.cfg.Partitions.find(r.Group)
	switch {
	case part == nil:
		return nil, &cluster.Reply{Status: wire.ErrResourceNotFound} // deleted meanwhile
	case !part.wait(ctx, partitionWait):
		return nil, cluster.Refusal(cluster.Hint{})
	}
	if l := b.settled(ctx, part.group); !l.serves {
		return nil, cluster.Refusal(l.Hint)
	}
	return part, nil
}

// ledGroup is led for a request that may be about the metadata, too.
func (b *Broker) ledGroup(ctx context.Context, r *cluster.Request) (*replica.Group, *cluster.Reply) {
	if r.Group == replica.MetadataGroup {
		if l := b.settled(ctx, b.cfg.MetadataGroup); !l.serves {
			return nil, cluster.Refusal(l.Hint)
		}
		return b.cfg.MetadataGroup, nil
	}
	part, refused := b.led(ctx, r)
	if refused != nil {
		return nil, refused
	}
	return part.group, nil
}

// refusal is the reply with a code of a partition: with the hint when it is 58.
func refusal(g *replica.Group, code wire.ErrorCode) *cluster.Reply {
	if code != wire.ErrTransientNotAccepted {
		return &cluster.Reply{Status: code}
	}
	return cluster.Refusal(leadOf(g).Hint)
}

// serveSend appends a batch that another node forwards. Its sender has one of a
// send queue on its way at a time, so there is no order to keep here.
func (b *Broker) serveSend(ctx context.Context, r *cluster.Request, answer func(*cluster.Reply)) {
	part, refused := b.led(ctx, r)
	if refused != nil {
		answer(refused)
		return
	}
	var m wire.SendMessages
	if err := m.Decode(r.Body); err != nil {
		answer(&cluster.Reply{Status: wire.ErrInvalidCommand})
		return
	}
	s := &partition.Send{Client: r.Client, User: r.User, Request: r.Request, Batch: m.Batch}
	if err := s.Verify(); err != nil {
		answer(&cluster.Reply{Status: wire.StatusOf(err)})
		return
	}
	s.Done = func(s *partition.Send) {
		if code := partition.StatusOf(s.Err); code != 0 {
			answer(refusal(part.group, code))
			return
		}
		answer(&cluster.Reply{
			Op: s.Index, Commit: s.Index, Timestamp: s.Timestamp, View: uint32(s.Term),
			Payload: wire.AppendConfirmation(nil, part.confirm(s.BaseOffset)),
		})
	}
	if err := b.submit(ctx, part.group, s); err != nil {
		answer(refusal(part.group, wire.StatusOf(err)))
	}
}

// serveClient serves an offset write or a poll of a client of another node, as
// if the client were connected here.
func (b *Broker) serveClient(ctx context.Context, r *cluster.Request, answer func(*cluster.Reply)) {
	part, refused := b.led(ctx, r)
	if refused != nil {
		answer(refused)
		return
	}
	code := r.Code
	if r.Operation != wire.OpNonReplicated {
		code, _ = wire.CodeFor(r.Operation)
	}
	q, _ := wire.NewRequest(code)
	if q.Decode(r.Body) != nil {
		answer(&cluster.Reply{Status: wire.ErrInvalidCommand})
		return
	}
	c := &Conn{b: b, ctx: ctx, hop: part, polled: new(atomic.Int64)}
	bound := &binding{client: r.Client, session: r.Session, user: r.User}
	to := &hopAnswer{part: part, answer: answer}
	var err error
	later := true
	switch q := q.(type) {
	case *wire.PollMessages:
		to.polled = new(Polled)
		later, err = c.poll(bound, bound.client, q, 0, min(c.maxPoll(), hopLimit(q, r.Body)), false, to.polled, to)
	case offsetRequest:
		err = c.writeOffset(bound, q, r.Request, to)
	}
	if err != nil || !later {
		to.Done(Outcome{Err: err})
	}
}

// hopAnswer takes the outcome for a client of another node.
type hopAnswer struct {
	part   *Partition
	polled *Polled // nil = of an offset write
	answer func(*cluster.Reply)
}

// Done implements Answer.
func (a *hopAnswer) Done(o Outcome) {
	p := a.polled
	switch {
	case o.Err != nil:
		if p != nil {
			p.Release()
		}
		a.answer(refusal(a.part.group, wire.StatusOf(o.Err)))
	case p == nil:
		a.answer(&cluster.Reply{Op: o.Index, Commit: o.Index, View: uint32(o.Term), Payload: wire.AppendResultOK(nil)})
	default:
		payload := wire.AppendPollPrefix(make([]byte, 0, wire.PollReplyPrefix+p.Bytes), p.PartitionID, p.CurrentOffset, p.Count)
		for _, records := range p.AppendRecords(nil) {
			payload = append(payload, records...)
		}
		p.PollResult.Release() // the copy holds the room for it
		a.answer(&cluster.Reply{Payload: payload, Written: p.Release})
	}
}

// committedRequest asks the leader of a group how far it is.
func committedRequest(g replica.GroupID) *cluster.Request {
	return &cluster.Request{Wait: followWait, Operation: wire.OpNonReplicated, Code: cluster.CodeCommitted, Position: g.Created(), Group: g}
}

// serveCommitted tells a follower what is committed here.
func (b *Broker) serveCommitted(ctx context.Context, r *cluster.Request) *cluster.Reply {
	g, refused := b.ledGroup(ctx, r)
	if refused != nil {
		return refused
	}
	if g.VerifyLeader(ctx) != nil {
		return refusal(g, wire.ErrTransientNotAccepted)
	}
	return &cluster.Reply{Commit: g.Status().Commit}
}

// committed waits until all is applied here that the primary of a partition
// has committed by now. False = there is no primary, or it did not answer: what is
// here has to do.
func (b *Broker) committed(ctx context.Context, part *Partition) bool {
	ctx, cancel := context.WithTimeout(ctx, followWait)
	defer cancel()
	if leadOf(part.group).Leader == 0 && part.group.WaitReady(ctx) != nil {
		return false // this node has just started, or there is no quorum
	}
	if index, ok := part.fold.join(ctx, b, part); ok {
		return part.group.WaitApplied(ctx, index) == nil
	}
	// It may be this node, perhaps since a moment ago. What it has to prove then is more than that it was elected: others can have
	// shown what it does not know to be committed yet.
	if !b.settled(ctx, part.group).serves {
		return false
	}
	err := part.group.ReadBarrier(ctx)
	return err == nil || errors.Is(err, replica.ErrDiskFull) // consumers must be able to begin, and all that was acknowledged is here
}

// followWait bounds the wait of a read for the primary.
const followWait = time.Second
