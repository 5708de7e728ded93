package coordinator

import "github.com/whippetmq/whippet/internal/protocol/txn"

// nextNumber returns a transaction number that has never been used, and whether its record must be flushed. Outcomes, markers and pending
// offsets all rely on that, even after the log has lost its tail.
//
// Numbers normally follow the clock. If the log's are ahead of it, a term begins with a skip over those that a lost tail may have had. No
// number beyond the skip is granted before one is flushed, so the next term skips from there.
func (l *Leader) nextNumber() (_ txn.Number, flush bool) {
	applied, now := l.state.transactions.last, l.timestamp()
	if l.lastNumber == 0 && applied.Time() > now {
		l.skippedTo = txn.SkipNumbers(applied, now)
	}
	l.lastNumber = txn.NextNumber(max(l.lastNumber, l.skippedTo, applied), l.machine.cfg.Index, now)
	return l.lastNumber, applied < l.skippedTo
}
