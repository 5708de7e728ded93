package store

import (
	"fmt"

	"github.com/whippetmq/whippet/internal/state/diagnosis"
	"github.com/whippetmq/whippet/internal/state/partition"
)

// LostMarkers counts the transactions that a replica has aborted because their marker was corrupt.
func (s *Store) LostMarkers() uint64 { return s.lostMarkers.Load() }

func (p *Partition) reportLostMarker(m partition.LostMarker) {
	p.store.lostMarkers.Add(1)
	p.store.skippedLog.Log(p.store.cfg.Logger.Error,
		"aborted a transaction whose marker is corrupt: it may have been committed, and read_uncommitted still returns its messages",
		p.Labels("producer_id", m.ProducerID, "first_offset", m.First, "next_offset", m.Next)...)
}

func (p *Partition) reportLostRecord(index uint64) {
	p.store.startLog.Log(p.store.cfg.Logger.Error,
		"corrupt record skipped: an offset commit, an acknowledgement, a queue reset or a trim may be undone", p.Labels("index", index)...)
}

// StopCause says why the replica has no state to serve from. It is empty if the replica has one, is still starting, or waits for the
// end of a storage error.
func (c *Coordinator) StopCause() string {
	switch {
	case c.storageFault() != nil:
	case c.Wiped(), c.Emptied():
		return "its files are missing"
	case c.Failed(), c.Fenced():
		return "its log is corrupt or its disk has failed"
	}
	return ""
}

// reportLostRecord runs when the machine stops at a corrupt entry.
func (c *Coordinator) reportLostRecord(index uint64) {
	c.logStop(fmt.Sprintf("entry %d is corrupt", index))
}

// reportStop logs if the replica cannot get its state back from a leader.
func (c *Coordinator) reportStop() {
	if cause := c.StopCause(); cause != "" && c.Leadership().Leader == 0 && (c.Sole() || c.Emptied()) {
		c.logStop(cause)
	}
}

func (c *Coordinator) logStop(cause string) {
	c.store.cfg.Logger.Error("coordinator has stopped: its Kafka groups and transactional ids are unavailable",
		"coordinator", c.incarnation.Partition, "cause", cause, "remedy", diagnosis.CoordinatorRemedy(c.incarnation.Partition).Text)
}
