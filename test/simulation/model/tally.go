package model

import "cmp"

// Tally counts the acknowledged messages whose absence from a final read the model would accept. Most of them are not lost. It ignores
// aborted transactions, and what retention, compaction and trims delete.
type Tally struct {
	Acknowledged int
	Faults       map[Cause]int
	Rows         map[string]int // Faults, by the row that exceeded the guarantees
	Commands     map[Cause]int
	// Exceeded is set if damage went beyond the guarantees in a run that was to stay within them. It has excused nothing.
	Exceeded bool
}

// Blame attributes the damage from a time on to a row.
func (h *History) Blame(row string, since Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for i, e := range h.excuses {
		if e.row == "" && e.span.From >= since {
			h.excuses[i].row = row
		}
	}
}

// Tally counts each message under its first excuse.
func (h *History) Tally() Tally {
	h.mu.Lock()
	defer h.mu.Unlock()
	c, now := h.newChecker(), h.now()
	tally := Tally{Faults: map[Cause]int{}, Rows: map[string]int{}, Commands: map[Cause]int{}, Exceeded: h.exceeded}
	entries := map[*Send]*entry{}
	for _, log := range c.logs {
		for _, e := range log {
			entries[e.Send] = e
		}
	}
	for _, s := range h.sends {
		if t := s.Transaction; t == nil && s.outcome != Acknowledged || t != nil && t.outcome != Acknowledged {
			continue
		}
		tally.Acknowledged++
		switch x := c.finalExcuse(cmp.Or(entries[s], unlocatedEntry(s)), now); {
		case x == nil:
		case x.deliberate:
			tally.Commands[x.cause]++
		default:
			tally.Faults[x.cause]++
			tally.Rows[cmp.Or(x.row, "maintenance and remedies")]++
		}
	}
	return tally
}

func (c *checker) finalExcuse(e *entry, now Time) *excuse {
	r, committed := Read{Span: Span{now, now}, Checks: NoLoss}, e.stored.To
	if e.Transaction != nil {
		committed = c.readableAt(e, r)
	}
	switch x := c.lossOf(e, r, committed, e.stored.union(r.Span), e.Transaction != nil); {
	case x != nil:
		return x
	case !c.visible(e):
		return &excuse{cause: TornTransaction, row: c.tornBy(e.Transaction, forever).row}
	case c.topics[e.Partition.Topic].cleanup == ByAge && c.mayHaveExpiredEarly(e, now):
		return &excuse{cause: WrongClock, row: "the clock rows"}
	}
	return nil
}
