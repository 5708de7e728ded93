package store

import (
	"iter"
	"time"

	"github.com/whippetmq/whippet/internal/protocol/txn"
)

// Blockage is the part of a partition that consumers cannot read before an open transaction ends.
type Blockage struct {
	Number     txn.Number // 0 = there is none, and only End is set
	ProducerID int64
	First, End uint64        // the first offset of the transaction, and the next offset of the log
	Since      time.Duration // when the transaction began, since 1970
}

// Transactional reports whether the partition has ever had a transaction.
func (p *Partition) Transactional() bool { return p.machine.Transactional() }

// Blockage returns that of the transaction with a number, or for 0 that of the transaction at the stable offset.
func (p *Partition) Blockage(number txn.Number) Blockage {
	ends := p.machine.Ends() // first, so that a transaction without messages has its first offset at or after Next
	b := Blockage{First: ends.Next, End: ends.Next}
	for _, o := range p.machine.OpenTransactions() {
		first := max(o.FirstOffset, ends.Stable) // its first messages may have been deleted
		if first < b.First && (number == 0 || number == o.Number) {
			b.Number, b.ProducerID, b.First = o.Number, o.Producer.ID, first
		}
	}
	b.Since = p.machine.OpenSince(b.ProducerID, b.Number)
	return b
}

// Blockages yields the partitions that this node leads and that have a blockage.
func (s *Store) Blockages() iter.Seq2[*Partition, Blockage] {
	return func(yield func(*Partition, Blockage) bool) {
		for _, part := range s.Running() {
			if !part.Transactional() || !part.Leadership().Elected {
				continue
			}
			if b := part.Blockage(0); b.Number != 0 && !yield(part, b) {
				return
			}
		}
	}
}

// Since returns the age of a time since 1970, or 0 if the clock that gave it is ahead.
func (s *Store) Since(t time.Duration) time.Duration {
	return max(0, time.Duration(s.cfg.Clock.Now())*time.Microsecond-t)
}
