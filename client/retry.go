package client

import (
	"fmt"
	"time"

	"github.com/whippetmq/whippet/wire"
)

// failure records a message that the loop could not process.
type failure struct {
	partition uint32
	offset    uint64
	cause     error
}

// Retry reports that the loop could not process its current message, which is then redelivered after a delay; see [WithRetryPause]. Its
// offset is not committed, and later messages of its partition wait for it, while other partitions continue. With [WithDeadLetter], the
// message goes to the dead-letter topic after the configured number of attempts, and then counts as processed.
func (k *Consumer) Retry(m Received, cause error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.failed = &failure{m.Partition, m.Offset, cause}
}

// retry schedules the redelivery of a message, or sends it to the dead-letter topic.
func (it *iteration) retry(p *position, m *Received, f *failure) (again, more bool) {
	k := it.k
	if f.partition != m.Partition || f.offset != m.Offset {
		return false, it.yield(Received{}, fmt.Errorf("retry: message %d of partition %d is not the current message: %w",
			f.offset, f.partition, wire.ErrInvalidCommand))
	}
	if over(it.ctx) {
		return true, false // it may have failed because of that
	}
	k.mu.Lock()
	if m.Offset < p.retried {
		p.attempts, p.retried = 0, 0
	}
	p.attempts++
	attempts, behind := p.attempts, p.dirty && !m.run.failedAt(m.Offset)
	k.mu.Unlock()
	more = true
	if dead := k.cfg.dead; dead.attempts > 0 && attempts >= dead.attempts {
		err := k.sendDeadLetter(it.ctx, m, attempts, f.cause)
		if err == nil && k.cfg.commit.kind == commitManually && !behind {
			err = k.Commit(it.ctx, *m) // the program cannot know that it has to
		}
		if err == nil {
			return false, true
		}
		more = it.yield(Received{}, fmt.Errorf("dead letter: %w", err)) && !lasting(err)
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	p.life++
	p.due = time.Now().Add(backoff(attempts-1, k.cfg.retryFirst, k.cfg.retryLongest))
	k.letGo(p)
	return true, more
}
