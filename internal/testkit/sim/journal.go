package sim

import (
	"time"

	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/storage/journal"
)

const (
	// journalBytes is so small that the journal wraps around every few rounds.
	journalBytes = 64 << 10
	journalFile  = dataDir + "/" + journal.FileName
)

// hasJournal reports whether the nodes of a seed use the journal. It follows from the number alone, so that it changes no other seed.
func hasJournal(seed uint64) bool { return seed%10 == 7 }

// withJournal configures a node's host for its run.
func (n *node) withJournal(cfg replica.Config) replica.Config {
	if n.w.journaled {
		cfg.JournalBytes = journalBytes
	}
	return cfg
}

// journalFaults are injected beside the others in the runs with a journal.
var journalFaults = []fault{
	// Rounds with several partitions need a disk that is slower than the clients.
	{name: "busy disks", strike: func(n *node) bool {
		for _, o := range n.c.nodes {
			o.slow = max(o.slow, n.w.between(20*time.Millisecond, 100*time.Millisecond))
		}
		return true
	}},
	{name: "failed journal flush", strike: func(n *node) bool {
		if !n.w.chance(3) {
			return false
		}
		n.disk.noFlush = journalFile
		return true
	}},
	{name: "bad journal", strike: (*node).corruptJournal},
	{name: "power with a journal", strike: func(n *node) bool {
		if !n.c.persisted || !n.hasJournalFile() {
			return false
		}
		n.strikeDown(n.cutPower, n.cutPower)
		return true
	}},
}

func (n *node) hasJournalFile() bool {
	_, err := n.disk.mem.Stat(journalFile)
	return err == nil
}

func (c *cluster) troubleJournals() {
	w := c.w
	w.after(w.between(0, 4*time.Second), func() {
		if c.calm {
			return
		}
		n, f := c.nodes[w.rng.IntN(len(c.nodes))], journalFaults[max(0, w.rng.IntN(len(journalFaults)+1)-1)]
		if w.now >= c.quiet && n.up() && !n.paused && f.strike(n) {
			w.say("fault", "%s of node %d", f.name, n.id)
		}
		c.troubleJournals()
	})
}

// corruptJournal flips bits in some pages of the journal just before a power cut. The node must know what it may have lost.
func (n *node) corruptJournal() bool {
	if !n.hasJournalFile() || !n.w.chance(3) || !n.mayLose() || !n.whole() {
		return false
	}
	for page := int64(1); page <= journalBytes>>12; page++ {
		if n.w.chance(4) {
			n.disk.mem.Corrupt(journalFile, page<<12+n.w.rng.Int64N(1024), 1)
		}
	}
	n.say("bits flip in its journal")
	for _, id := range sortedKeys(n.parts) {
		l := n.c.ledger(id)
		l.hurtOn = append(l.hurtOn, n)
	}
	n.cutPower()
	n.lost = true
	n.w.after(n.w.between(0, 2*time.Second), n.restart)
	return true
}
