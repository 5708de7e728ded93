package transactionadmin

import (
	"cmp"
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/node/admin/handler"
	"github.com/whippetmq/whippet/internal/state/coordinator"
)

// TransactionMetrics covers the coordinators and the partitions that this node leads, so sums over all nodes count everything once.
type TransactionMetrics struct {
	coordinator.TransactionStats // OldestStart is not set

	OldestAge      time.Duration // of the open transactions
	LostAborts     uint64
	BlockedOffsets uint64             // between the stable offset and the end, in all partitions
	Blocked        []BlockedPartition // those that have been blocked longest
	OmittedBlocked int                // the other blocked partitions
	BlockedTopics  []BlockedPartition // of every topic, the partition that has been blocked longest

	OfflineCoordinators int // those without a leader of which this node has a replica
}

// BlockedPartition is a partition in which an open transaction holds consumers back.
type BlockedPartition struct {
	Stream, Topic string
	Partition     uint32
	Offsets       uint64
	Age           time.Duration // of the transaction
}

// TransactionMetrics collects the node's metrics of transactions.
func (s *Service) TransactionMetrics() TransactionMetrics {
	cat, st := s.cfg.Metadata.Catalog(), s.cfg.Store
	m := TransactionMetrics{LostAborts: s.cfg.Transactions.LostAborts() + st.LostMarkers()}
	for _, mp := range cat.Coordinators() {
		if slices.Contains(mp.Members, handler.OwnReplica(s.cfg.Peers)) && s.cfg.Router.Coordinator(mp).Leader().Leader == 0 {
			m.OfflineCoordinators++
		}
		c := st.LocalCoordinator(mp)
		if c == nil {
			continue
		}
		own := c.TransactionStats()
		m.IDs, m.Open, m.PendingMarkers = m.IDs+own.IDs, m.Open+own.Open, m.PendingMarkers+own.PendingMarkers
		m.Committed, m.Aborted, m.TimedOut = m.Committed+own.Committed, m.Aborted+own.Aborted, m.TimedOut+own.TimedOut
		if own.Open > 0 {
			m.OldestAge = max(m.OldestAge, st.Since(own.OldestStart))
		}
	}
	now := st.Since(0)
	for part, blockage := range st.Blockages() {
		if t, _, exists := part.Key.Find(cat); exists {
			age := max(0, now-blockage.Since)
			p := BlockedPartition{cat.StreamByID(t.Stream).Name, t.Name, part.ID, blockage.End - blockage.First, age}
			m.BlockedOffsets, m.Blocked = m.BlockedOffsets+p.Offsets, append(m.Blocked, p)
		}
	}
	// The order must not change between scrapes, or an alert on a series would restart.
	slices.SortFunc(m.Blocked, func(x, y BlockedPartition) int {
		return cmp.Or(cmp.Compare(y.Age, x.Age), cmp.Compare(x.Stream, y.Stream), cmp.Compare(x.Topic, y.Topic),
			cmp.Compare(x.Partition, y.Partition))
	})
	m.BlockedTopics = firstOfEachTopic(m.Blocked)
	m.OmittedBlocked = max(0, len(m.Blocked)-handler.DetailedPartitions)
	m.Blocked = m.Blocked[:len(m.Blocked)-m.OmittedBlocked]
	return m
}

func firstOfEachTopic(partitions []BlockedPartition) (first []BlockedPartition) {
	seen := map[[2]string]bool{}
	for _, p := range partitions {
		topic := [2]string{p.Stream, p.Topic}
		if !seen[topic] {
			seen[topic] = true
			first = append(first, p)
		}
	}
	return first
}
