package recovery

import (
	"cmp"
	"slices"

	"github.com/whippetmq/whippet/internal/replica/side"
)

// Copies is what the reports of the other replicas prove about a log that cannot be opened. A higher value proves more.
type Copies uint8

// The outcomes of AssessCopies.
const (
	CopiesUnknown Copies = iota // no copy is confirmed, and a replica has not answered
	NoCopy                      // all other replicas are empty, or there are none
	PartialCopy                 // all have answered, but those with entries are learners, corrupt, or behind the checkpoint
	VoterCopy                   // a voter has an intact log that reaches the checkpoint
	CompleteCopy                // and every quorum has a healthy voter that answered, so each committed entry has a copy
)

// AssessCopies evaluates the side.Report messages of the other replicas, by sender. checkpoint is the index of the local one, or 0.
// dead is the number of further replicas, on nodes that were declared dead: they do not answer, but were part of earlier quorums.
func AssessCopies(others []uint64, dead int, reports map[uint64]side.Message, checkpoint uint64) Copies {
	voters, healthy := 1+dead, 0
	var silent, entries, copied bool
	for _, id := range others {
		r, answered := reports[id]
		flags := r.Flags &^ flagHasLeader
		silent, entries = silent || !answered, entries || r.Index > 0
		copied = copied || flags&(flagNonVoter|flagDamaged) == 0 && r.Index >= max(checkpoint, 1)
		if flags != flagNonVoter { // only a learner that has lost nothing is certain not to be a voter
			voters++
		}
		if answered && flags == 0 {
			healthy++
		}
	}
	switch {
	case copied && voters-healthy < voters/2+1:
		return CompleteCopy
	case copied:
		return VoterCopy
	case silent:
		return CopiesUnknown
	case entries:
		return PartialCopy
	}
	return NoCopy
}

// Spread follows repeated reports until the committed entries are on a quorum without the local replica. A CompleteCopy may be the only
// one, so that the loss of one more disk would lose them.
type Spread struct {
	end side.Message // of the longest healthy log in the first reports, which has every committed entry
}

// Pending reports whether the healthy voters form a quorum, but too few of them have caught up. Without a quorum they never would. The
// first reports must prove a CompleteCopy. replicas includes the local one and the dead ones.
func (s *Spread) Pending(replicas int, reports map[uint64]side.Message) bool {
	compare := func(a, b side.Message) int {
		return cmp.Or(cmp.Compare(a.LogTerm, b.LogTerm), cmp.Compare(a.Index, b.Index))
	}
	var healthy []side.Message
	for _, r := range reports {
		switch r.Flags &^ flagHasLeader {
		case 0:
			healthy = append(healthy, r)
		case flagNonVoter:
			replicas--
		}
	}
	if len(healthy) <= replicas/2 {
		return false
	}
	if s.end.Index == 0 {
		s.end = slices.MaxFunc(healthy, compare)
	}
	return len(slices.DeleteFunc(healthy, func(r side.Message) bool { return compare(r, s.end) < 0 })) <= replicas/2
}
