package model

// renameHarm is an effect of a rename that only a loss of metadata excuses.
type renameHarm struct {
	invariant Invariant
	what      string
	span      Span
}

// FormerNameCreated records that the former Kafka name of a topic, which has existed since a time, was created automatically.
func (h *History) FormerNameCreated(name string, since Time) {
	h.addRenameHarm(NoLoss, "the former name "+name+" was created automatically, which diverts its producers", since)
}

// DenyLifted records that a topic, which has existed since a time, was renamed out of a deny.
func (h *History) DenyLifted(name string, since Time) {
	h.addRenameHarm(Access, "a rename has lifted the deny on "+name, since)
}

func (h *History) addRenameHarm(invariant Invariant, what string, since Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.renameHarms = append(h.renameHarms, renameHarm{invariant, what, Span{since, h.now()}})
}

func (c *checker) checkRenames() {
	for _, harm := range c.renameHarms {
		if !c.excused(Metadata, forever, harm.span) {
			c.report(harm.invariant, harm.span.To, "%s", harm.what)
		}
	}
}
