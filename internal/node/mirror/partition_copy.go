package mirror

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/whippetmq/whippet/internal/node/mirror/source"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// The pause before a partition's next session doubles with each failure.
const (
	minBackoff = 50 * time.Millisecond
	maxBackoff = 2 * time.Second
)

// partitionCopy is a partition of a mirror topic during one term in which this node leads it. copier.mu guards it.
type partitionCopy struct {
	name   source.Partition // name, part, term and totals are immutable
	part   *store.Partition
	term   uint64
	totals *topicTotals
	topic  *metadata.Topic

	session   *session // nil = it is not being copied
	appending int      // bytes of all its sessions that await their commit
	problem   error    // what has ended the last session; nil once the copy has advanced or is complete
	backoff   time.Duration
	retryAt   time.Time
	served    uint64 // the copier's last round that brought it records

	sourceEnd int64     // the last known high watermark; -1 = unknown
	synced    time.Time // when it last had all records of the source; zero = not in this term
	caughtUp  time.Time // the same for the records before the source's open transactions
	writers   writers
}

// topicTotals count what a node has done for a topic since its start.
type topicTotals struct {
	bytes, forwardedBytes, skipped uint64
	lastSkip                       time.Time
}

// setTopic adopts a newer version of the topic, and ends the session unless the topic is to be copied.
func (c *partitionCopy) setTopic(t *metadata.Topic, paused bool) {
	// A new revision with the same state may hide a stop and its resumption. If the problem persists, the next session finds it again.
	was, is := c.topic.Mirror, t.Mirror
	if was.Revision != is.Revision && (was.State == wire.MirrorStopped || was.State == is.State || !copying(t)) {
		c.problem = nil
	}
	if c.topic = t; paused || !copying(t) {
		c.session.end(nil)
	}
}

func copying(t *metadata.Topic) bool {
	return t.Mirror.State == wire.MirrorMirroring || t.Mirror.State == wire.MirrorPromoting
}

// mustStop reports whether the partition has found a reason to stop its topic, which the catalog does not show yet.
func (c *partitionCopy) mustStop() bool {
	_, found := errors.AsType[stopReason](c.problem)
	return found && copying(c.topic)
}

// needsSession reports whether a session may begin. It must not while appends are in flight, since it verifies the applied log.
func (c *partitionCopy) needsSession(now time.Time) bool {
	return c.session == nil && c.appending == 0 && copying(c.topic) && !now.Before(c.retryAt) && !c.mustStop()
}

func (c *partitionCopy) fail(err error) {
	c.problem, c.backoff = err, min(max(2*c.backoff, minBackoff), maxBackoff)
	c.retryAt = time.Now().Add(c.backoff)
}

// lag returns the time since c.synced or c.caughtUp, or else since the copy began. now is the node's time in µs.
func (c *partitionCopy) lag(since time.Time, now uint64) time.Duration {
	if since.IsZero() {
		return age(now, cmp.Or(c.topic.Mirror.Synced, c.topic.CreatedAt))
	}
	return time.Since(since)
}

// timestamp converts c.synced or c.caughtUp to the node's time in µs; 0 = never.
func (c *partitionCopy) timestamp(at time.Time, now uint64) uint64 {
	if at.IsZero() {
		return c.topic.Mirror.Synced
	}
	return now - uint64(time.Since(at).Microseconds())
}

// needsTombstones reports whether a copy that ends at next must not miss one. An empty copy has no key to keep, and an operator's
// acceptance lasts until the partition has caught up.
func (c *partitionCopy) needsTombstones(next, now uint64) bool {
	return next != c.part.MirrorPosition().Start && c.topic.Mirror.GapsAccepted <= c.timestamp(c.caughtUp, now)
}

func (c *partitionCopy) progress(now uint64) progress {
	at := c.part.MirrorPosition()
	p := progress{
		Partition: c.name, Created: c.topic.Created, Term: c.term, End: int64(at.End), Ended: at.Ended,
		SourceEnd: c.sourceEnd, Synced: c.timestamp(c.synced, now), Lag: c.lag(c.synced, now), CaughtUp: !c.caughtUp.IsZero(),
		Start: at.Start, SourceStart: c.part.SourceStart(), Quiet: time.Since(c.writers.quietSince), Direct: c.writers.direct,
	}
	if c.problem != nil {
		p.Problem = fmt.Sprintf("%.300v", c.problem)
	} else if c.session != nil && c.session.transactions.delayWrites(time.Now()) {
		p.Problem = behindTransaction
	} else if copying(c.topic) {
		if p.Problem = c.writers.problem; p.Problem == "" && c.session.hasBacklog() {
			p.Problem = writeBacklog
		}
	}
	if s := c.session; s != nil && s.phase == fetching {
		if p.Verified, p.Epoch, p.Undecided = true, s.epoch, s.transactions.undecided(); at.End == s.next {
			p.Settled = s.settled
		}
	}
	return p
}
