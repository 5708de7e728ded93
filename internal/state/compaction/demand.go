package compaction

import (
	"math"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/partition"
)

// Unlimited is the allowance of producers that need not wait for a pass.
const Unlimited = math.MaxUint64

// maxProtectedWait is how long, in µs, producers may have to wait until messages are old enough for a pass.
const maxProtectedWait = 30_000_000

// Demand describes the disk space that a partition's next or running pass depends on.
type Demand struct {
	// Need is what the pass has yet to write if every message survives, with its margin.
	Need uint64
	// Gain is the most that the pass can free.
	Gain uint64
	// Pending means that the new messages justify a pass, and that the policy lets it start. Only then may other partitions wait.
	Pending bool

	untilPending uint64 // bytes of further messages, or Unlimited if they would be protected
	lasting      bool   // an open transaction protects messages, or the lag does beyond maxProtectedWait
	safeHeadroom uint64
	image        uint64
	messages     uint64
}

// DemandOf returns a partition's demand at a time in µs.
func DemandOf(policy metadata.Compaction, l partition.Layout, now uint64) Demand {
	space := measureSpace(l)
	dirty, all := cleanableAfterSeal(policy, l, now)
	d := Demand{
		Need: addMargin(space.image + space.messages), Gain: dirty + space.obsolete,
		Pending: space.justifiesPass(dirty) && !strandsImage(policy, l, now), safeHeadroom: space.safeHeadroom(),
		image: space.image, messages: space.messages,
	}
	if l.Unfinished != nil {
		d.Need -= min(d.Need, l.Unfinished.Bytes)
	}
	switch justified := max(minGain, space.image/(minGainShare-1)+1); {
	case d.Pending:
	case all && dirty < justified:
		d.untilPending = justified - dirty
	default:
		d.untilPending = Unlimited
		for i := range l.Segments {
			d.lasting = d.lasting || protected(policy, l, i, now+maxProtectedWait)
		}
	}
	return d
}

// Urgent reports whether the pass should run at once and at full speed. Decide then returns a step.
func (d Demand) Urgent(headroom uint64) bool { return d.Pending && headroom < d.safeHeadroom }

// Allowance returns how many bytes producers may append before they must wait for the pass.
func (d Demand) Allowance(headroom uint64) uint64 {
	if d.untilPending == Unlimited {
		return d.protectedAllowance(headroom)
	}
	spare := headroom - min(headroom, d.Need)
	return max(spare/9*4, d.untilPending) // a byte takes its own space, and adds 1.25 to the need
}

// protectedAllowance keeps the space for another image of the current size, without which the disk would stay full after the protection
// has ended. It applies only to a burst of half the image or more, which would soon fill the disk anyway. Such
// a burst always justifies a pass later. It waits even if no image fits now, since the previous pass may be about to free its segments.
//
// Nobody waits for a lasting protection: the messages may all fit, and a transaction would wait for its own end.
func (d Demand) protectedAllowance(headroom uint64) uint64 {
	if d.lasting || d.image == 0 { // without an image the need is unknown
		return Unlimited
	}
	kept, burst := d.image+d.image/2, max(d.image/2, 2*minGain)
	return max((headroom-min(headroom, kept))/2, burst-min(burst, d.messages))
}

// cleanableAfterSeal returns the size of the new messages that a pass could compact once the active segment is sealed, and whether further
// messages would count too.
func cleanableAfterSeal(policy metadata.Compaction, l partition.Layout, now uint64) (bytes uint64, all bool) {
	if policy.MinLag == 0 && l.Stable >= l.Next {
		return measureSpace(l).messages, true
	}
	_, bytes = cleanable(policy, l, now)
	return bytes, false
}
