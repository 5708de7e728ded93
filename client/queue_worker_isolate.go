package client

import (
	"fmt"
	"slices"
	"time"

	"github.com/whippetmq/whippet/wire"
)

// An isolated job must run alone. A busy worker reserves it, stops receiving, and drains its other jobs for a limited time. If some outlast
// that, it returns the job and resumes. It declines isolated jobs until those blockers have ended, and then drains for longer, so that an
// isolated job eventually runs even if all jobs are long.

// isolationWait is the shortest limit of a drain, and the time after which a declined job is delivered again.
const isolationWait = 5 * time.Second

// isolationDrain is the state of a worker's last drain for an isolated job.
type isolationDrain struct {
	began    time.Time
	timeout  <-chan time.Time
	failures int // drains that have timed out
	blockers int // running jobs that were started before the last failure
	// The blockers ended at unblocked, which was blockedFor after the drain began.
	unblocked  time.Time
	blockedFor time.Duration
}

// begin starts the timeout, and returns its length. Blockers that ended long ago say nothing about the present jobs.
func (d *isolationDrain) begin(now time.Time) time.Duration {
	limit := 2 * d.blockedFor
	if now.Sub(d.unblocked) >= limit {
		limit = isolationWait
	}
	d.began, d.timeout = now, time.After(limit)
	return limit
}

func (d *isolationDrain) recordCompleted(j *job) {
	if j.drainFailures < d.failures {
		d.blockers--
		d.unblocked, d.blockedFor = time.Now(), time.Since(d.began)
	}
}

// returnAfter returns the message after a delay, or at the end of a lock duration if that is earlier.
func (d Delivery) returnAfter(delay time.Duration) wire.Acknowledgement {
	ack := d.Return()
	ack.DelayMillis = uint32(delay.Milliseconds())
	return ack
}

// renewal extends the lock. That of a reserved job is a delayed return, so the crash of another job does not cost it a delivery.
func (j *job) renewal() wire.Acknowledgement {
	if j.reserved {
		return j.returnAfter(wire.MaxAckDelayMillis * time.Millisecond)
	}
	return j.Renew()
}

// admitIsolated takes or declines an isolated job that has been received.
func (w *worker) admitIsolated(j *job) {
	if w.drain.blockers > 0 {
		w.finishJob(j, j.returnAfter(isolationWait))
		return
	}
	if j.reserved = w.running+len(w.waiting) > 0; j.reserved {
		w.renewLock(j)
		if limit := w.drain.begin(time.Now()); limit > isolationWait {
			w.report(fmt.Errorf("offset %d of partition %d must run alone: receiving pauses until the other jobs end, for up to %v",
				j.Offset, j.Partition, limit.Round(time.Second)))
		}
	}
	w.waiting, w.isolated = append(w.waiting, j), j
}

// prepareIsolated reports whether an isolated job can start. A crash would also hit uncommitted outcomes and new messages, and it must
// count as a failed delivery, so the job also waits for the end of its reservation.
func (w *worker) prepareIsolated(j *job) bool {
	if j.reserved && w.running == 0 {
		j.reserved = false
		w.renewLock(j)
	}
	return w.running+w.pending+w.requested == 0
}

// expireDrain gives the isolated job up if it is still waiting for others.
func (w *worker) expireDrain() {
	j := w.isolated
	if j == nil || !j.reserved {
		return
	}
	w.drain.failures++
	w.drain.blockers = w.running
	w.waiting = slices.DeleteFunc(w.waiting, func(other *job) bool { return other == j })
	w.finishJob(j, j.Return())
	w.report(fmt.Errorf("offset %d of partition %d may have crashed a worker and must run alone: it waits for an idle worker",
		j.Offset, j.Partition))
}
