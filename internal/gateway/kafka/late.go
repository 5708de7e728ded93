package kafka

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/base/socket"
	"github.com/whippetmq/whippet/internal/gateway"
)

// A request can wait for its quotas, for memory and for earlier requests. A client that has given up on it acts as if it had failed, so it
// must not start afterwards.

const (
	// minProduceWait is how long a Produce request may wait for its quotas even if its own timeout is shorter. Many clients wait longer
	// than they ask the broker to, and the others close the connection.
	minProduceWait = 30 * time.Second
	// minQueueWait is the same for the wait for a partition.
	minQueueWait = 5 * time.Second
	// noticeableAge is the age from which a request's client may have left, and it is worth a system call to find out.
	noticeableAge = time.Second
)

var errClientLeft = errors.New("the client has left before its request could start")

// clientLeft may be called from any goroutine.
func (c *conn) clientLeft() bool {
	return c.closing.Err() != nil && c.g.ctx.Err() == nil || socket.PeerClosed(c.nc)
}

// unread returns how many bytes have arrived after the current request.
func (c *conn) unread() int { return int(c.buffered()) + socket.Unread(c.nc) }

// ageLimit is the age up to which a batch may enter a log. The rest of its client's timeout is for the commit and the response.
func ageLimit(timeout time.Duration) time.Duration { return max(timeout, minProduceWait) * 3 / 4 }

// administers reports whether an API makes an operator's changes. Consumers and producers may send their last requests and leave.
func administers(key kmsg.Key) bool {
	switch key {
	case kmsg.CreateTopics, kmsg.DeleteTopics, kmsg.CreatePartitions, kmsg.DeleteRecords, kmsg.AlterConfigs, kmsg.IncrementalAlterConfigs,
		kmsg.CreateACLs, kmsg.DeleteACLs, kmsg.AlterClientQuotas, kmsg.AlterUserSCRAMCredentials,
		kmsg.ElectLeaders, kmsg.AlterPartitionAssignments,
		kmsg.DeleteGroups, kmsg.OffsetDelete, kmsg.AlterShareGroupOffsets, kmsg.DeleteShareGroupOffsets:
		return true
	}
	return false
}

// startInTime passes a request to its API, unless it has been delayed for longer than its client has waited. An operator's change is
// checked again when its turn comes.
func (c *conn) startInTime(a *api, req kmsg.Request, arrived time.Time) finisher {
	produce, _ := req.(*kmsg.ProduceRequest)
	if err := c.checkAwaited(produce, c.throttle.waited, 0); err != nil {
		c.throttle.refund()
		c.auth = failed // later requests must not overtake it
		c.logClose(err)
		return completed(nil, nil)
	}
	finish := a.start(c, req)
	if !administers(a.key) {
		return finish
	}
	return func() (kmsg.Response, error) {
		if c.clientLeft() {
			return nil, errClientLeft
		}
		if waited := time.Since(arrived); waited >= maxRequestTimeout {
			return nil, refuse("%s request has waited %v and was not executed; check the client's quotas", a.key.Name(), waited.Round(time.Second))
		}
		c.changeArrived = arrived
		return finish()
	}
}

// checkAwaited returns an error if the client of a delayed request has given up on it. A producer's close can be stuck behind its unread
// requests, so its timeout counts too: a quota that is spent on requests whose responses nobody reads lets no producer make progress.
// produce is nil for other requests, waited is the time for which the request has been throttled, and unread is its size if it is still in
// the socket.
func (c *conn) checkAwaited(produce *kmsg.ProduceRequest, waited time.Duration, unread int) error {
	switch {
	case waited == 0 && (produce == nil || time.Since(c.sent) < noticeableAge), produce != nil && produce.Acks == 0:
	case c.clientLeft():
		return errClientLeft
	case produce != nil && c.tooLate(produce.TimeoutMillis, waited, unread):
		c.produceOrder.end()
		return refuse("Produce request has waited %v and was not executed; check the client's quotas, and whether the cluster is overloaded",
			time.Since(c.sent).Round(time.Second))
	}
	return nil
}

// tooLate reports whether a Produce request has probably timed out. The waits of its predecessors count only without a producer id, since
// the retry would then be a duplicate.
func (c *conn) tooLate(timeoutMillis int32, waited time.Duration, unread int) bool {
	timeout := time.Duration(timeoutMillis) * time.Millisecond
	switch {
	case c.unsequenced && c.age > 0 && time.Since(c.sent) > ageLimit(requestTimeout(timeoutMillis)):
		return true
	case waited == 0 || waited <= timeout:
		return false
	}
	return waited > minProduceWait || timeout > 0 && max(unread, socket.Unread(c.nc)) >= gateway.FullWindow
}

// changeContext applies the timeout of a request that administers. It counts from the request's arrival.
func (c *conn) changeContext(millis int32) (context.Context, context.CancelFunc) {
	return context.WithDeadline(c.ctx, c.changeArrived.Add(requestTimeout(millis)))
}
