package client

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

// sessionNeed says whether a request needs an authenticated session.
type sessionNeed bool

const (
	needSession sessionNeed = true
	anySession  sessionNeed = false
)

// read does a non-replicated request on whatever link there is, until it has an answer or the time is over. After an unknown outcome it
// repeats the request only if its effect allows that.
func (c *Client) read(ctx context.Context, req wire.Request, need sessionNeed) ([]byte, error) {
	got, err := c.readCall(ctx, readOf(req), need)
	if err != nil {
		return nil, err
	}
	return got.payload, nil
}

// readOf encodes a non-replicated request.
func readOf(req wire.Request) call {
	return call{op: wire.OpNonReplicated, code: req.Code(), meta: req.Append(nil), effect: command.EffectOf(req)}
}

// readReply is a whole successful reply.
type readReply struct {
	payload []byte
	buf     *buffer
	// position is the metadata position of the node that answered: what the reply
	// says is no newer. 0 = not told.
	position uint64
	doubt    doubt // of the earlier attempts
}

// readCall is read for an encoded request.
func (c *Client) readCall(ctx context.Context, req call, need sessionNeed) (readReply, error) {
	return c.readInDoubt(ctx, time.Now().Add(c.o.RequestTimeout), req, need, doubt{code: req.code, effect: req.effect})
}

// readInDoubt is readCall for a request that may have had attempts on other links. Its RequestTimeout ends at due.
func (c *Client) readInDoubt(caller context.Context, due time.Time, req call, need sessionNeed, d doubt) (readReply, error) {
	ctx, cancel := context.WithDeadlineCause(caller, due, errTimeout)
	defer cancel()
	req.deadline, _ = ctx.Deadline()
	req.pins = pinsOf(ctx)
	refusals, renewed := 0, false
	var last error
	for {
		l, err := c.session.ready(ctx)
		if err != nil {
			return readReply{}, d.failure(joinCause(err, last))
		}
		if need && l.session == 0 {
			return readReply{}, d.failure(fmt.Errorf("not logged in: %w", wire.ErrUnauthenticated))
		}
		got, err := l.roundTripWithin(caller, time.Until(due), req)
		if err != nil {
			if got.wrote == wroteAll && !d.raise(err) {
				return readReply{}, d.failure(joinCause(err, last))
			}
			if cause := awaitCause(ctx); cause != nil {
				return readReply{}, d.failure(joinCause(cause, last))
			}
			last = err
			if err := waitUntil(ctx, l.done); err != nil { // the next link is published after this one has settled
				return readReply{}, d.failure(joinCause(err, last))
			}
			continue
		}
		payload, err := got.reply.Payload(got.body)
		if err == nil {
			return readReply{payload: payload, buf: got.buf, position: got.reply.Commit, doubt: d}, nil
		}
		last = err
		var code wire.ErrorCode
		if !errors.As(err, &code) {
			d.raise(err)
			return readReply{}, d.failure(fmt.Errorf("reply: %w", err))
		}
		pause := time.Duration(0)
		switch classify(code) {
		case reactRetry:
			if refusals > 0 {
				c.session.suspect(l)
				pause = retryPause(refusals - 1)
			}
			refusals++
		case reactUnknown:
			if !d.raise(err) {
				return readReply{}, d.failure(err)
			}
			pause = resendPause
		case reactReconnect:
			if renewed || l.session == 0 {
				return readReply{}, d.failure(err)
			}
			renewed = true
			c.session.renew(l, err)
			if err := waitUntil(ctx, l.done); err != nil {
				return readReply{}, d.failure(joinCause(err, last))
			}
		default:
			return readReply{}, d.failure(explain(req.code, req.meta, code))
		}
		if err := sleep(ctx, pause); err != nil {
			return readReply{}, d.failure(joinCause(err, last))
		}
	}
}

// awaitCause is context.Cause, but waits for a context whose deadline has passed and whose timer has yet to fire.
func awaitCause(ctx context.Context) error {
	if over(ctx) {
		<-ctx.Done()
	}
	return context.Cause(ctx)
}

func readError(code wire.Code, err, last error) error {
	return fmt.Errorf("%v: %w", code, joinCause(err, last))
}

func sleep(ctx context.Context, d time.Duration) error {
	if d <= 0 {
		return nil
	}
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// waiter is the owner of a write whose caller waits for the outcome.
type waiter struct {
	done   chan struct{}
	result outcome // once done is closed
}

func (w *waiter) told(_ *write, o outcome) {
	w.result = o
	close(w.done)
}

func (w *waiter) released(*write) {}

// write does a replicated request through its lane. applied means that an earlier
// attempt was applied and that its reply is gone.
func (c *Client) write(ctx context.Context, key laneKey, req wire.Request) (payload []byte, applied bool, err error) {
	return c.writeAs(ctx, key, key.stream, key.topic, req)
}

// writeAs is write for a key that may spell the topic in another way than the
// request.
func (c *Client) writeAs(ctx context.Context, key laneKey, stream, topic wire.Identifier,
	req wire.Request) (payload []byte, applied bool, err error) {
	ctx, cancel := c.bound(ctx)
	defer cancel()
	body := req.Append(nil)
	owner := &waiter{done: make(chan struct{})}
	w := &write{name: req.Code().String(), owner: owner}
	w.op, w.meta, w.effect = wire.OperationFor(req.Code()), body, command.EffectOf(req)
	w.pins = pinsOf(ctx)
	if w.op.Stamped() {
		w.stamp = wire.BodyStamp(body)
	}
	if err := c.await(ctx, key, stream, topic, w, owner); err != nil {
		return nil, false, explain(req.Code(), body, err)
	}
	return owner.result.payload, owner.result.confirmation.Duplicate, nil
}

// await pushes a write and waits until owner, or who embeds it, has its outcome.
func (c *Client) await(ctx context.Context, key laneKey, stream, topic wire.Identifier, w *write, owner *waiter) error {
	ln, err := c.lane(key, stream, topic, false)
	if err != nil {
		return err
	}
	if l, _, _ := c.session.current(); l != nil && l.session == 0 {
		return fmt.Errorf("%s: not logged in: %w", w.name, wire.ErrUnauthenticated)
	}
	w.deadline, _ = ctx.Deadline()
	w.start, w.topic = time.Now(), spelling{stream, topic}
	if err := ln.push(w); err != nil {
		return err
	}
	select {
	case <-owner.done:
	case <-ctx.Done():
		err, told := ln.cancel(w, context.Cause(ctx))
		if !told {
			return err
		}
		<-owner.done // the outcome is on its way
	}
	return owner.result.err
}
