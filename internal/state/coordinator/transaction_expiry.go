package coordinator

import (
	"iter"
	"time"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/base/scale"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/protocol/txn"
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
func (l *Leader) reserve(owner User, growth int, share share, inUse string) error {
	size := &l.state.transactions.size
	if growth == 0 || size.admits(owner, l.reserved+growth, scale.TransactionBytes.Or(maxTransactionBytes), share) {
		return nil
	}
	var victims []*storedTransaction
	freed := 0
	for t := range l.idleIDs(l.state.transactions.byOwner[owner].evictable(), scale.EvictableID.Or(evictionAge)) {
		if t.id != inUse {
			victims, freed = append(victims, t), freed+t.size()
		}
		if freed >= growth {
			break
		}
	}
	if freed < growth {
		size.budget.countRefusal(owner, l.reserved+growth, share)
		l.report(IDRefused, inUse, owner)
		return command.ErrTooManyTransactions
	}
	for _, t := range victims {
		if err := l.logForget(t, func(error) {}); err != nil {
			return err
		}
		l.report(IDEvicted, t.id, owner)
	}
	return nil
}

// idleIDs yields the ids that have been idle for longer than age: class by class, and the longest idle first.
//
// An id is idle if its timestamp or the leader's time says so. A wrong wall clock can stamp an id in the future or hold back the cutoff
// indefinitely, and an owner at its limit would get no new id for that long.
func (l *Leader) idleIDs(ids ownerIDs, age time.Duration) iter.Seq[*storedTransaction] {
	return func(yield func(*storedTransaction) bool) {
		now, cutoff := l.timestamp(), l.cutoff(age)
		for _, list := range ids {
			for t := list.oldest; t != nil; t = t.newer {
				idle := t.used < cutoff || l.now-max(t.term.used, l.began) > age
				if !idle && t.used <= now { // an id that is stamped in the future must not shield those that follow
					break
				}
				if idle && !t.phase.Open() && !l.isChanging(t.id) && !yield(t) {
					return
				}
			}
		}
	}
}

func (l *Leader) logForget(t *storedTransaction, done func(error)) error {
	forget := logRecord{kind: recordForget, group: t.id, time: t.used}
	forget.tracked = true
	return l.logChange(forget, 0, done)
}

// DeleteTransactionalID deletes an idle id for its owner or a manager, so that another user can take it. It fails with
// [command.ErrProducerFenced] unless p is still its producer, and with [command.ErrTransactionState] while a transaction is open.
// An unknown id is no error, so the request may be repeated.
func (l *Leader) DeleteTransactionalID(who Caller, id string, p txn.Producer, reply func(error)) {
	l.serve(id, 0, reply, func() error {
		switch t, err := l.findTransaction(who, id); {
		case err == command.ErrProducerMismatch:
			reply(nil)
			return nil
		case err != nil:
			return err
		case !l.mayUse(who, t.owner): // the next user becomes the owner, which would outlast an ACL
			return &Denial{acl.Write, transactionResource(id)}
		case l.isChanging(id):
			return errHold
		case t.producer != p:
			return command.ErrProducerFenced
		case t.currentPhase().Open():
			return command.ErrTransactionState
		case t.phase.Open(): // the deletion must name the time of the completion
			return errHold
		default:
			return l.logForget(t, reply)
		}
	})
}

// expireTransactionalIDs deletes the ids whose retention has passed.
func (l *Leader) expireTransactionalIDs() {
	for _, ids := range l.state.transactions.byOwner {
		for t := range l.idleIDs(ids, scale.IdleID.Or(TransactionalIDRetention)) {
			if l.unfinished > maxWriteBytes/4 || l.logForget(t, func(error) {}) != nil {
				return
			}
		}
	}
}
