package http

import (
	"strconv"

	"github.com/whippetmq/whippet/internal/node/admin"
)

// transactions adds the metrics of the coordinators and partitions that this node leads.
func (s series) transactions(from *admin.Service) {
	m := from.TransactionMetrics()
	for outcome, n := range map[string]uint64{"committed": m.Committed, "aborted": m.Aborted, "timed_out": m.TimedOut} {
		s.count("whippet_transactions_total", "Transactions decided by this node, by outcome.", n, "outcome", outcome)
	}
	s.gauge("whippet_offline_coordinators", "Coordinators with a replica on this node that have no leader.", float64(m.OfflineCoordinators))
	s.gauge("whippet_transactional_ids", "Transactional ids that this node coordinates.", float64(m.IDs))
	s.gauge("whippet_open_transactions", "Open transactions that this node coordinates.", float64(m.Open))
	s.gauge("whippet_oldest_transaction_seconds", "Age of the oldest open transaction that this node coordinates.", m.OldestAge.Seconds())
	s.gauge("whippet_pending_transaction_markers", "Participants of decided transactions that have not completed.", float64(m.PendingMarkers))
	s.count("whippet_transaction_lost_aborts_total",
		"Transactions aborted in a participant because the log entries with their outcome were lost.", m.LostAborts)
	s.gauge("whippet_blocked_offsets",
		"Offsets after the last stable offset, summed over the partitions that this node leads.", float64(m.BlockedOffsets))
	for _, p := range m.Blocked {
		of := []string{"stream", p.Stream, "topic", p.Topic, "partition", strconv.Itoa(int(p.Partition))}
		s.gauge("whippet_partition_blocked_offsets", "Offsets after the last stable offset, for the partitions that have been blocked longest.",
			float64(p.Offsets), of...)
		s.gauge("whippet_partition_blocked_seconds",
			"Age of the transaction at the last stable offset, for the partitions that have been blocked longest.", p.Age.Seconds(), of...)
	}
}
