package replica

import (
	"errors"

	"github.com/whippetmq/whippet/internal/replica/recovery"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/storage/segment"
)

// This file decides what becomes of files that a strict load has rejected. It does no I/O; groupFiles.openDamaged takes the steps.

// openStep is the next thing to do. The first three yield a fact, unless the log opens. The others are final.
type openStep uint8

const (
	askForCopies  openStep = iota // ask the other replicas what they have
	skipDamage                    // open the log past the damage, and run with what is left
	skipForRepair                 // open it past the damage, and stay suspended until that is repaired

	truncateAsSuspect // cut the tail off, and resynchronize
	truncateAlone     // cut the tail off, which no other replica has
	setAside          // quarantine the files, and resynchronize
	failForNow        // change nothing, and report why the log could not be opened past the damage
	keepFiles         // change nothing, and report the damage and its remedy
)

// skipOutcome is why the log has not been opened past the damage.
type skipOutcome uint8

const (
	notSkipped   skipOutcome = iota // there has been no attempt
	skipCorrupt                     // corruption that cannot be passed
	skipFailed                      // an error that may be transient
	needsRepair                     // a read error, with which the log opens only for its repair
	cannotRepair                    // and it does not open for that either
	nobodyToAsk                     // a read error, and the log turns out to have no other replica
)

// after returns the outcome once one more attempt has failed.
func (o skipOutcome) after(step openStep, err error) skipOutcome {
	damage, corrupt := errors.AsType[*record.CorruptionError](err)
	switch {
	case errors.Is(err, segment.ErrNeedsRepair) && step == skipForRepair:
		return nobodyToAsk
	case errors.Is(err, segment.ErrNeedsRepair):
		return needsRepair
	case o == needsRepair:
		return cannotRepair
	case corrupt && damage.Err == nil:
		return skipCorrupt
	}
	return skipFailed
}

// openFacts is what is known of the files. The members are those of the checkpoint.
type openFacts struct {
	badCheckpoint bool // see snapshot.ErrBadCheckpoint. Otherwise the log is damaged:
	tail          bool // the damage follows the checkpoint, and no record follows it
	unreadable    bool // it is a read error, not corruption; a snapshot's manifest can have one too
	shared        bool // another replica may have entries of this log
	sole          bool // there is no other member
	otherVoters   bool // there is another voter
	tolerated     bool // see loaded.tolerates
	stateOnly     bool // it is the log of the metadata or a coordinator

	asked  bool
	copies recovery.Copies // valid if asked
	skip   skipOutcome
}

// enough is the evidence for which files are given up. Corrupt bytes are lost anyway, so any voter's log will do. Unreadable ones may
// return, so every committed entry must have a copy:
//
//  1. A and B commit an entry while C lags.
//  2. B is down, A cannot read the entry, and C has an intact log.
//  3. If A gave up its files for those of C, and the disk of B failed, the entry would be lost although A could read it again.
func (f openFacts) enough() recovery.Copies {
	if f.unreadable || f.skip == cannotRepair {
		return recovery.CompleteCopy
	}
	return recovery.VoterCopy
}

func (f openFacts) next() openStep {
	if f.badCheckpoint {
		return f.setAsideIfCopied()
	}
	if !f.tail || !f.shared {
		return f.skipOrGiveUp(f.shared)
	}
	switch {
	case f.otherVoters && !f.unreadable:
		return truncateAsSuspect // a recovery election finds the longest log that is left
	case !f.asked:
		return askForCopies
	case f.unreadable && f.copies >= f.enough():
		// Not a truncation. If the copy were lost before the resynchronization, the truncated log would win the recovery election without
		// its tail. Files that are set aside can still be recovered.
		return setAside
	case f.unreadable, f.copies == recovery.NoCopy && f.sole:
		return f.skipOrGiveUp(false)
	case f.copies == recovery.CopiesUnknown:
		// The tail may have added voters, who have since elected a leader. A sole voter that went on would lead beside that one.
		return keepFiles
	case f.stateOnly && f.copies < recovery.VoterCopy:
		return keepFiles // the only voter has acknowledged its tail without the learners
	}
	return truncateAsSuspect
}

// skipOrGiveUp tries to keep the log. replaceable says that the other replicas may yet confirm a copy.
func (f openFacts) skipOrGiveUp(replaceable bool) openStep {
	corruptTail := f.tail && !f.unreadable && !f.stateOnly
	switch {
	case f.skip == notSkipped && (f.sole || f.tolerated):
		return skipDamage
	case f.skip == notSkipped:
		return skipForRepair
	case corruptTail && f.skip == skipCorrupt:
		// The number of lost messages is unknown. The metadata is exempt: it would forget partitions whose files still exist.
		// So is a coordinator, which would forget offsets and decisions.
		return truncateAlone
	case corruptTail:
		return failForNow // another attempt may keep the offsets
	case !replaceable, f.skip == nobodyToAsk:
		return keepFiles
	case f.skip == needsRepair:
		return skipForRepair // a learner may have the range, or a voter that was added after the checkpoint
	}
	return f.setAsideIfCopied()
}

func (f openFacts) setAsideIfCopied() openStep {
	switch {
	case !f.asked:
		return askForCopies
	case f.copies >= f.enough():
		return setAside
	}
	return keepFiles
}
