package replica

import "runtime"

// maxRounds is how many rounds of a shard a submitter runs before it leaves the rest to the loop: its own request is in
// the first one, and its client waits for the answer.
const maxRounds = 2

// TrySubmitInline is TrySubmit for a goroutine that would only wait for the outcome. If the shard is idle, the caller runs it, so a request
// that needs neither a flush nor another node is complete on return. This saves two goroutine switches per request. The caller must not
// hold a lock that the delivery of an outcome takes.
func (g *Group) TrySubmitInline(r Request) error {
	if err := g.admissible(r); err != nil {
		return err
	}
	run, err := g.shard.inbox.put(waitLimit{}, g, r, true)
	if run {
		if !g.members.Load().Sole() {
			// Other connections that can run put their requests in first: the followers then get them in one message. A sole voter
			// has none, and its client would only wait.
			runtime.Gosched()
		}
		g.shard.runInline()
	}
	return err
}

// runInline runs the shard on the goroutine of a submitter, or of its writer.
func (s *shard) runInline() {
	if s.host.cfg.Manual {
		s.inbox.signal()
		return
	}
	defer func() {
		if p := recover(); p != nil {
			// The shard's state is broken, whichever goroutine ran it, so the loop ends the process.
			s.panicked = p
			s.inbox.signal()
		}
	}()
	for range maxRounds {
		// If the loop has to exit, or to wake up earlier than planned, it takes over the shard.
		if !s.round() && s.closing == nil && s.wakeEvery() >= s.every && s.inbox.free() {
			return
		}
	}
	s.inbox.signal()
}
