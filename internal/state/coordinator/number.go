package coordinator

import "github.com/whippetmq/whippet/internal/protocol/txn"

// nextNumber returns a transaction number that has never been used. Outcomes, markers and pending offsets all rely on that, even after the
// log has lost its tail, as with disks that were restored from snapshots.
//
// Numbers normally follow the clock. If the log's are ahead of it, a term begins with a skip over those that a lost tail may have had.
func (l *Leader) nextNumber() txn.Number {
	now := l.timestamp()
	last := max(l.lastNumber, l.state.transactions.last)
	if l.lastNumber == 0 && last.Time() > now {
		last = txn.SkipNumbers(last, now)
	}
	l.lastNumber = txn.NextNumber(last, l.machine.cfg.Index, now)
	return l.lastNumber
}
