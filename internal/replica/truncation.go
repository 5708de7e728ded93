package replica

import (
	"github.com/whippetmq/whippet/internal/storage/nodedir"
	"github.com/whippetmq/whippet/internal/storage/record"
)

// A leader's log is truncated if it may lack entries that were acknowledged, and whose offsets consumers have therefore seen. That is so
// after a sole replica has lost the end of its log, and after a recovery election among too many suspect replicas (recovery/loss.go).
//
// It is also assumed of a replica that flushes its writes, if it has started after a power failure and no leader has confirmed its log
// since (recovery/confirmation.go): a restored snapshot of its disk looks the same.
//
// Only that leader knows of it. Until its Machine has committed an entry that accounts for the loss, the evidence is preserved: a sole
// replica keeps a flag on its disk, suspect replicas stay suspect, and the membership does not change. Otherwise this could happen:
//
//  1. Three replicas lose power, and A wins the recovery election.
//  2. B and C match A's log, and are no longer suspect.
//  3. A crashes. B wins an ordinary election, and gives the lost offsets to new records.

// MaxUnflushedOffsets bounds the offsets that a power failure can take from a log: see limitsLostOffsets.
const MaxUnflushedOffsets = 100_000_000

// Truncatable is a Machine that gives offsets to records, and must never give one twice.
type Truncatable interface {
	// LeadTruncated directly follows Lead if the log is truncated. The Machine calls done on the shard's goroutine, while it leads, once
	// an applied entry keeps every later leader from using the lost offsets.
	LeadTruncated(done func())
	// AnnounceTruncation returns a request that leads to done without waiting for a client, or nil while one is in flight.
	AnnounceTruncation() Request
}

// limitsLostOffsets reports whether an entry must be flushed before it is acknowledged, so that no offset which is lost in a power failure
// lies more than MaxUnflushedOffsets beyond the surviving log. These are the entries that reach a multiple of that number, and those
// after which the partition gives offsets that the earlier log does not bound: a purge, and the end of a mirror.
func limitsLostOffsets(data []byte) bool {
	if isControl(data) {
		kind := record.KindOf(data)
		return kind == record.KindPurge || kind == record.KindEndMirror
	}
	if !record.IsData(data) {
		return false
	}
	return record.BaseOffset(data)%MaxUnflushedOffsets+uint64(record.MessageCount(data)) >= MaxUnflushedOffsets
}

// dismissSuspicion drops a suspicion that is irrelevant at startup. A sole replica's log then counts as truncated, which is stored no later
// than the end of the suspicion. Any replica with the truncated flag then seeks a leader's confirmation.
func (g *Group) dismissSuspicion() {
	dismissed := g.recovery.Dismiss()
	_, truncatable := g.machine.(Truncatable)
	lostTail := dismissed == nodedir.TailLost
	lostFlushed := dismissed&^nodedir.TailLost != 0 && g.log.LastIndex() > 0 // a suspicion of all groups includes new ones
	switch {
	case !truncatable:
		g.clearTruncatedFlag()
	case g.members.Load().Sole() && (lostTail || lostFlushed):
		g.host.dir.Suspects.SetTruncated(g.cfg.ID, true)
	}
	if dismissed != 0 {
		g.host.suspicions.put(suspicionNote{g: g, known: dismissed, dismissed: true})
	}
	if g.host.dir.Suspects.Truncated(g.cfg.ID) {
		g.recovery.Doubt()
	}
}

// seekConfirmation runs whenever the group has advanced.
func (g *Group) seekConfirmation() {
	if g.phase == phaseReplicating && g.recovery.SeekConfirmation() {
		g.clearTruncatedFlag()
	}
}

// recordTruncation must precede the truncation of a sole replica's log, after which nothing else shows the loss.
func (f *groupFiles) recordTruncation() error {
	f.host.dir.Suspects.SetTruncated(f.cfg.ID, true)
	return f.host.dir.Suspects.Save()
}

// noteUnknownEnd is recordTruncation for a corrupt range that stays in the log. The next start finds that again, so the flag is stored in
// the background, and a full disk does not keep the replica from starting.
func (f *groupFiles) noteUnknownEnd() {
	if f.host.dir.Suspects.SetTruncated(f.cfg.ID, true) {
		f.host.suspicions.put(suspicionNote{})
	}
}

// clearTruncatedFlag does not block, so a crash may undo it.
func (g *Group) clearTruncatedFlag() {
	if g.host.dir.Suspects.SetTruncated(g.cfg.ID, false) {
		g.host.suspicions.put(suspicionNote{})
	}
}

// assessElection must be called when the replica has won an election.
func (g *Group) assessElection() {
	_, truncatable := g.machine.(Truncatable)
	if truncatable {
		g.recovery.Elected()
	}
}

// checkTruncation tells a Machine that has just begun to lead whether its log is truncated.
func (g *Group) checkTruncation() {
	machine, truncatable := g.machine.(Truncatable)
	g.truncated = truncatable && (g.recovery.Truncated() || g.host.dir.Suspects.Truncated(g.cfg.ID))
	if g.truncated {
		g.host.truncations.Log(g.logger().Warn, "the log may have lost its last records; new records will skip their offsets",
			"next_offset", g.log.NextOffset())
		machine.LeadTruncated(g.endTruncation)
		g.announceTruncation()
	}
}

func (g *Group) endTruncation() {
	g.truncated = false
	g.clearTruncatedFlag()
	g.recovery.EndTruncation()
}

// announceTruncation has a leader's Machine log the truncation, unless no other replica can become the leader. It runs on every tick.
func (g *Group) announceTruncation() {
	if !g.truncated || g.members.Load().Sole() && !g.mover.unfinished() {
		return
	}
	r := g.machine.(Truncatable).AnnounceTruncation()
	if r == nil {
		return
	}
	err := g.TrySubmit(r)
	if err != nil {
		r.Fail(err)
	}
}
