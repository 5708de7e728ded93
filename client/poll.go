package client

import (
	"context"
	"fmt"
	"time"

	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/protocol/compressed"
	"github.com/whippetmq/whippet/wire"
)

// awaits reports whether the server has polls that wait for messages.
func (c *Client) awaits() bool {
	l := c.session.now.Load()
	return l != nil && l.caps.await
}

// awaitWait is how long a poll waits: data links that say nothing for AttemptTimeout are given up.
func (c *Client) awaitWait() time.Duration { return min(c.o.AttemptTimeout, c.o.RequestTimeout) / 2 }

// awaiting is the command that does as a poll does, and waits.
func awaiting(code wire.Code) wire.Code {
	switch code {
	case wire.CodePollMessages:
		return wire.CodeAwaitMessages
	case wire.CodeReceiveMessages:
		return code
	}
	return wire.CodeAwaitMessagesOnPrimary
}

// pollMode selects a variant of a poll.
type pollMode struct {
	waits bool // it is answered when there is something to read, if awaits says so
	views bool // the reply's memory comes from the client's pool, and Polled.Release returns it
	// aligned lets the reply end early at a batch boundary, so that the server need not decompress a batch that two polls would share.
	// It is for callers that continue after the last message. A poll that waits is always aligned.
	aligned bool
	sealed  bool // the messages are not decrypted
}

// poll does one poll. position is the metadata position that the messages are no newer than, 0 when it is not told.
func (c *Client) poll(ctx context.Context, req *wire.PollMessages, mode pollMode, p *Polled) (position uint64, err error) {
	start := time.Now()
	got, err := c.pollReply(ctx, req, mode)
	if err == nil && compressed.InPoll(got.payload) {
		got, err = c.decompressPoll(got)
	}
	sealer := c.sealer
	if mode.sealed {
		sealer = nil
	}
	if err == nil {
		p.buf = got.buf
		if err = p.Decode(got.payload); err != nil {
			p.Release()
			err = fmt.Errorf("poll: reply: %w: %w", wire.ErrInvalidFormat, err)
		} else if err = sealer.open(&p.PolledMessages, mode.aligned && !req.AutoCommit); err != nil {
			p.Release()
			p.PolledMessages = wire.PolledMessages{}
		}
	}
	c.h.onPoll(int(p.Count), len(p.Records), time.Since(start), err)
	return got.position, err
}

// pollReply polls: on the partition's primary for the session in a cluster, else
// over the session.
func (c *Client) pollReply(ctx context.Context, req *wire.PollMessages, mode pollMode) (readReply, error) {
	q := call{op: wire.OpNonReplicated, code: wire.CodePollMessages, meta: req.Append(nil), effect: command.PollEffect(req)}
	if mode.waits && c.awaits() {
		q.awaits = true
		q.meta = (&wire.AwaitMessages{PollMessages: *req, Wait: uint32(c.awaitWait().Milliseconds())}).Append(nil)
	} else if l := c.session.now.Load(); mode.aligned && l != nil && l.caps.whippet {
		q.meta = compressed.AlignPoll(q.meta)
	}
	if mode.views {
		q.pool = &c.buffers
	}
	if !c.router.on.Load() || c.router.noPrimaryPolls.Load() {
		return c.readCall(ctx, q, needSession)
	}
	m := readMode{code: wire.CodePollMessagesOnPrimary, body: q.meta, pool: q.pool, awaits: q.awaits, attached: true, effect: q.effect}
	if !req.AutoCommit && req.Consumer.Kind == wire.ConsumerSingle {
		m.detachedCode = wire.CodePollMessages
	}
	got, err := c.readPrimary(ctx, c.partition(ctx, req.Stream, req.Topic, req.Partition.ID), m)
	if code := codeOf(err); code == wire.ErrFeatureUnavailable || code == wire.ErrInvalidCommand {
		// A server without the command, unless the session finds the request at fault too.
		got, err = c.readCall(ctx, q, needSession)
		if err == nil {
			c.router.noPrimaryPolls.Store(true)
		}
	}
	return got, err
}
