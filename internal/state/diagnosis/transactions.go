package diagnosis

import (
	"fmt"
	"time"
)

// LostTransactions is a node's history of the transactions that it has aborted because log entries were lost. The zero value is empty.
type LostTransactions struct{ aborts dropHistory }

// Observe takes the total since the node's start.
func (l *LostTransactions) Observe(uptime time.Duration, total uint64) {
	l.aborts.observe(uptime, total)
}

// Findings warns for dropMemory after the total has grown.
func (l *LostTransactions) Findings(uptime time.Duration, node string) []Finding {
	count := l.aborts.recent(uptime).Count
	if count == 0 {
		return nil
	}
	return []Finding{nodeFinding(TransactionLost, node, time.Time{},
		fmt.Sprintf("%s has aborted %s that other partitions may have committed, because log entries were lost.",
			node, plural(count, "transaction")),
		advise(`Its log has the partitions, under "aborted a transaction". Check the output of their producers.`))}
}
