package replica

// RaiseTerm makes this replica give up any leadership in a term below the given one, so that the next leader has a later term. It must be
// called on every replica, and does not wait.
func (g *Group) RaiseTerm(term uint64) {
	if term > g.term.Load() {
		g.shard.doFor(g, func(g *Group) { g.minTerm = max(g.minTerm, term) })
	}
}

// leadsBelowMinTerm reports whether RaiseTerm requires an election.
func (g *Group) leadsBelowMinTerm() bool { return g.leadTerm != 0 && g.leadTerm < g.minTerm }

// skipToMinTerm turns a leader into a follower in minTerm, and lets it campaign from there.
func (g *Group) skipToMinTerm() {
	g.presence.Wake()
	g.presence.AnnounceStepDown()
	g.enterTerm(g.minTerm, g.members.Load().Self())
	g.collect()
	g.transfer.holdFor(g.host.cfg.ElectionTicks)
	if g.members.Load().Sole() {
		g.campaign()
	} else {
		g.presence.Prefer(g.host.cfg.Clock.Mono(), false)
	}
}
