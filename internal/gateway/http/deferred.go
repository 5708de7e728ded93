package http

import (
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

// Defaults of a deferred poll.
const (
	defaultWait     = time.Second
	defaultMaxBytes = 1 << 20
	defaultMargin   = 10 * time.Second // between the end of the wait and the timeout
)

// deferredPoll serves a poll that waits for messages. Only a POST may commit, because a proxy may repeat a GET.
func deferredPoll(c *call) error {
	q := command.DeferredPoll{PollMessages: *c.pollQuery()}
	q.Wait = c.waitQuery(q.Count)
	at := c.contextQuery()
	switch post := c.r.Method == http.MethodPost; {
	case post && !q.AutoCommit:
		c.badRequest("a POST requires auto_commit=true; use GET to poll without committing")
	case !post && q.AutoCommit:
		c.badRequest("auto_commit=true requires a POST")
	}
	if c.err != nil {
		return c.err
	}
	var out broker.Fetched
	defer out.Release()
	switch err := c.fetch(&q, at, &out); {
	case errors.Is(err, wire.ErrStreamIdNotFound), errors.Is(err, wire.ErrTopicIdNotFound):
		return errAbsent
	case err != nil:
		return err
	}
	s := &out.Sections[0]
	return c.polled(s.Partition, s.CurrentOffset, s.Count, out.AppendRecords(nil), s.Context)
}

// fetch waits for a deferred poll, and cancels it if the client leaves or the node stops.
func (c *call) fetch(q *command.DeferredPoll, at *apijson.Context, out *broker.Fetched) error {
	request, err := broker.DeferredPoll(q, fromContext(at))
	if err != nil {
		return err
	}
	request.AnyIncarnation = at == nil
	_ = http.NewResponseController(c.w).SetWriteDeadline(time.Now().Add(q.MaxWait + writeTimeout)) // fails only without a connection
	c.strictStatus = true
	done := make(answer, 1)
	var cancel func()
	if err := c.within(at, func(b *broker.Conn) (err error) {
		cancel, err = c.g.cfg.Broker.Fetches().Start(b, request, out, done)
		return err
	}); err != nil {
		return err
	}
	select {
	case o := <-done:
		return o.Err
	case <-c.r.Context().Done():
	case <-c.g.closing:
	}
	cancel()
	if err = (<-done).Err; errors.Is(err, broker.ErrFetchCanceled) {
		return wire.ErrTransientNotAccepted
	}
	return err
}

// waitQuery reads the limits of a deferred poll for up to count messages.
func (c *call) waitQuery(count uint32) (w command.Wait) {
	duration := func(name string, absent, limit time.Duration) time.Duration {
		us := c.query(name, 64, uint64(absent.Microseconds()))
		if us > uint64(limit.Microseconds()) {
			c.badRequest("%s must be at most %d, got %d", name, limit.Microseconds(), us)
		}
		return time.Duration(us) * time.Microsecond
	}
	w.MaxWait = duration("wait_us", defaultWait, command.MaxWait)
	w.Timeout = duration("request_timeout_us", w.MaxWait+defaultMargin, command.MaxTimeout)
	w.MinCount, w.MaxBytes = uint32(c.query("min_count", 32, 1)), uint32(c.query("max_bytes", 32, defaultMaxBytes))
	switch {
	case w.MinCount < 1 || w.MinCount > count:
		c.badRequest("min_count must be between 1 and count (%d), got %d", count, w.MinCount)
	case w.MaxBytes < command.MinPollBytes:
		c.badRequest("max_bytes must be at least %d, got %d", command.MinPollBytes, w.MaxBytes)
	case !w.TimeoutCoversWait():
		c.badRequest("request_timeout_us must be positive, and exceed a nonzero wait_us by at least 1 s")
	}
	w.MaxBytes -= command.PollPrefixSize // the limit is that of a binary reply
	return w
}

// polled answers a poll. A piece of the records may end anywhere.
func (c *call) polled(partition uint32, current uint64, count uint32, records [][]byte, at command.Context) error {
	p := wire.PolledMessages{PartitionID: partition, CurrentOffset: current, Count: count, Records: slices.Concat(records...)}
	return c.raw(http.StatusOK, apijson.AppendPolled(make([]byte, 0, 256+2*len(p.Records)), &p, toContext(at)))
}
