package mirrorcmd

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/cli/render"
	"github.com/whippetmq/whippet/wire"
)

func TestCatchUpProgress(t *testing.T) {
	current := wire.MirrorTopic{Synced: 1, LagMillis: 900, LagOffsets: 7}
	for want, other := range map[string]wire.MirrorTopic{
		"":                                     {State: wire.MirrorPromoted, LagOffsets: -1},
		"1 of 2 topics caught up, lag 7":       {Synced: 1, LagMillis: 1100}, // the source may have more than it has reported
		"1 of 2 topics caught up, lag unknown": {LagOffsets: -1},
		"topic t is stopped: truncated":        {Name: "t", State: wire.MirrorStopped, Reason: "truncated", Synced: 1},
	} {
		got, err := catchUpProgress(&wire.MirrorStatus{Topics: []wire.MirrorTopic{current, other}}, time.Second)
		if err != nil {
			got = err.Error()
		}
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestCatchUpWaitsForPendingGroups(t *testing.T) {
	for pending, want := range map[bool]string{true: "Waiting for the source's groups", false: ""} {
		m := &wire.MirrorStatus{Topics: []wire.MirrorTopic{{Synced: 1}}, Groups: []wire.MirrorGroup{{Name: "g", Pending: pending}}}
		if got, err := catchUpProgress(m, time.Second); got != want || err != nil {
			t.Errorf("pending %t: got %q, %v", pending, got, err)
		}
	}
}

// The first round of a new mirror may know only some of its topics, and so none of its groups.
func TestCatchUpWaitsForCurrentGroups(t *testing.T) {
	for age, want := range map[int64]string{4000: "Waiting for the source's groups", 900: ""} {
		m := &wire.MirrorStatus{Settings: wire.MirrorSettings{Groups: ".*"}, Topics: []wire.MirrorTopic{{Synced: 1}}, OffsetSyncAgeMillis: age}
		if got, err := catchUpProgress(m, time.Second); got != want || err != nil {
			t.Errorf("after %d ms: got %q, %v", age, got, err)
		}
	}
}

func TestMirrorProblemsOfManyTopicsShareALine(t *testing.T) {
	failing := func(name, problem string) []wire.MirrorTopic {
		return []wire.MirrorTopic{{Name: name, Partitions: []wire.MirrorPartition{{Problem: problem}}}}
	}
	topics := append(slices.Repeat(failing("a", "refused"), render.MostTopicsShown+997), failing("b", "denied")...)
	got := mirrorProblems(&wire.MirrorStatus{Topics: topics})
	if len(got) != 2 || !strings.HasSuffix(got[0], "a and 997 other topics, partition 0: refused") || got[1] != "b, partition 0: denied" {
		t.Errorf("got %q", got)
	}
}

func TestVerificationSteps(t *testing.T) {
	first := wire.MirrorVerification{From: 2, Next: 5, End: 10, Records: 3}
	for name, c := range map[string]struct{ second, want wire.MirrorVerification }{
		"growing":   {wire.MirrorVerification{Next: 11, End: 20, Records: 6}, wire.MirrorVerification{From: 2, Next: 11, End: 10, Records: 9}},
		"different": {wire.MirrorVerification{Next: 5, Difference: "key"}, wire.MirrorVerification{From: 2, Next: 5, End: 10, Records: 3}},
		"stuck":     {wire.MirrorVerification{Next: 5, End: 10}, first},
	} {
		var p verifiedPartition
		steps := map[uint64]*wire.MirrorVerification{0: &first, 5: &c.second}
		err := p.compare(func(from uint64) (*wire.MirrorVerification, error) { return steps[from], nil })
		if c.want.Difference = c.second.Difference; wire.MirrorVerification(p.MirrorVerification) != c.want || (err != nil) != (name == "stuck") {
			t.Errorf("%s: %+v, %v", name, p, err)
		}
	}
}
