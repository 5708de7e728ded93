package coordinator

import (
	"iter"
	"time"

	"github.com/whippetmq/whippet/internal/command"
)

const (
	// TransactionalIDRetention is how long an idle transactional id stays.
	TransactionalIDRetention = 7 * 24 * time.Hour
	// evictionAge is how long an id must have been idle before its owner's new ones may displace it. Flink uses one per checkpoint.
	evictionAge = 15 * time.Minute

	maxTransactionBytes = 24 << 20 // the transactional ids of a coordinator
)

// reserve decides whether an owner's transactional ids may grow. If they are at their limit, it evicts as much as they grow by, except
// for the id in use. The caller must pass the growth to logChange.
func (l *Leader) reserve(owner User, growth int, share share, inUse *storedTransaction) error {
	size := &l.state.transactions.size
	if growth == 0 || size.admits(owner, l.reserved+growth, maxTransactionBytes, share) {
		return nil
	}
	var victims []*storedTransaction
	freed := 0
	for t := range l.idleIDs(owner, evictionAge) {
		if t != inUse {
			victims, freed = append(victims, t), freed+t.size()
		}
		if freed >= growth {
			break
		}
	}
	if freed < growth {
		size.budget.countRefusal(owner, l.reserved+growth, share)
		return command.ErrTooManyTransactions
	}
	for _, t := range victims {
		if err := l.logForget(t); err != nil {
			return err
		}
	}
	return nil
}

// idleIDs yields the ids of an owner that have been idle for longer than age, the longest idle first.
func (l *Leader) idleIDs(owner User, age time.Duration) iter.Seq[*storedTransaction] {
	return func(yield func(*storedTransaction) bool) {
		now, cutoff := l.timestamp(), l.cutoff(age)
		for t := l.state.transactions.byOwner[owner].oldest; t != nil; t = t.newer {
			switch {
			case t.used > now: // from a wrong clock; it must not shield the ids after it
			case t.used >= cutoff:
				return
			case !t.phase.Open() && !l.isChanging(t.id) && !yield(t):
				return
			}
		}
	}
}

func (l *Leader) logForget(t *storedTransaction) error {
	return l.logChange(logRecord{kind: recordForget, group: t.id, time: t.used}, 0, func(error) {})
}

// expireTransactionalIDs deletes the ids whose retention has passed.
func (l *Leader) expireTransactionalIDs() {
	for owner := range l.state.transactions.byOwner {
		for t := range l.idleIDs(owner, TransactionalIDRetention) {
			if l.unfinished > maxWriteBytes/4 || l.logForget(t) != nil {
				return
			}
		}
	}
}
