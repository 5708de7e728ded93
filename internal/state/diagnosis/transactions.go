package diagnosis

import (
	"fmt"
	"time"
)

// LostTransactions is a node's history of the transactions that it has aborted because log entries were lost. The zero value is empty.
type LostTransactions struct{ aborts dropHistory }

// Findings takes the total since the node's start, and warns for dropMemory after it has seen that grow.
func (l *LostTransactions) Findings(uptime time.Duration, node string, total uint64) []Finding {
	l.aborts.observe(uptime, total)
	count := l.aborts.recent(uptime).Count
	if count == 0 {
		return nil
	}
	return []Finding{nodeFinding(TransactionLost, node, time.Time{},
		fmt.Sprintf("%s has aborted %s that other partitions may have committed, because log entries were lost.",
			node, plural(count, "transaction")),
		advise(`Its log has the partitions, under "aborted a transaction". Check the output of their producers.`))}
}
