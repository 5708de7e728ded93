package recovery

import (
	"testing"

	"github.com/whippetmq/whippet/internal/replica/side"
	"github.com/whippetmq/whippet/internal/storage/nodedir"
)

func TestAssessCopies(t *testing.T) {
	const checkpoint = 10
	var (
		voter   = side.Message{Index: 20, Flags: flagHasLeader}
		lagging = side.Message{Index: checkpoint - 1}
		suspect = side.Message{Index: 20, Flags: uint8(nodedir.TailLost)}
		corrupt = side.Message{Index: 20, Flags: flagDamaged}
		wiped   = side.Message{Flags: flagNonVoter | uint8(nodedir.LogLost)}
		learner = side.Message{Index: 20, Flags: flagNonVoter}
		added   = side.Message{Flags: flagNonVoter}
	)
	for name, tt := range map[string]struct {
		answers []side.Message
		silent  int
		want    Copies
	}{
		"alone":                 {nil, 0, NoCopy},
		"empty destination":     {[]side.Message{added}, 0, NoCopy},
		"silent destination":    {nil, 1, CopiesUnknown},
		"filled destination":    {[]side.Message{learner}, 0, PartialCopy},
		"wiped voter":           {[]side.Message{wiped}, 0, NoCopy},
		"lagging and corrupt":   {[]side.Message{lagging, corrupt}, 0, PartialCopy},
		"one of two others":     {[]side.Message{voter}, 1, VoterCopy},
		"one other is suspect":  {[]side.Message{voter, suspect}, 0, VoterCopy},
		"one other is wiped":    {[]side.Message{voter, wiped}, 0, VoterCopy},
		"both others":           {[]side.Message{voter, lagging}, 0, CompleteCopy},
		"a voter and a learner": {[]side.Message{voter, added}, 0, CompleteCopy},
		"three of four others":  {[]side.Message{voter, voter, voter}, 1, CompleteCopy},
	} {
		var others []uint64
		reports := map[uint64]side.Message{}
		for i := range len(tt.answers) + tt.silent {
			if others = append(others, uint64(i+2)); i < len(tt.answers) {
				reports[uint64(i+2)] = tt.answers[i]
			}
		}
		if got := AssessCopies(others, 0, reports, checkpoint); got != tt.want {
			t.Errorf("%s: got %d, want %d", name, got, tt.want)
		}
	}
}

func TestDeadReplicasCountInEarlierQuorums(t *testing.T) {
	reports := map[uint64]side.Message{2: {Index: 1}, 3: {Index: 1}}
	if got := AssessCopies([]uint64{2}, 1, reports, 0); got != VoterCopy {
		t.Errorf("one of three voters: got %d", got)
	}
	if got := AssessCopies([]uint64{2, 3}, 1, reports, 0); got != CompleteCopy {
		t.Errorf("two of four voters: got %d", got)
	}
}

func TestSpreadWaitsForAQuorumOfCopies(t *testing.T) {
	var s Spread
	leader := side.Message{LogTerm: 2, Index: 20}
	for _, tt := range []struct {
		follower side.Message
		pending  bool
	}{
		{side.Message{LogTerm: 1, Index: 30}, true},
		{side.Message{LogTerm: 2, Index: 19}, true},
		{side.Message{LogTerm: 2, Index: 20}, false}, // although the leader has gone on
		{side.Message{Flags: flagNonVoter}, false},   // two voters
	} {
		if got := s.Pending(3, map[uint64]side.Message{2: leader, 3: tt.follower}); got != tt.pending {
			t.Errorf("%+v: got %t", tt.follower, got)
		}
		leader.Index++
	}
}
