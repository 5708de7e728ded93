package cli

import (
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/units"
)

func TestTimesAreLabeledOnlyOnATerminal(t *testing.T) {
	const us = 1_700_000_000_000_000
	f, elsewhere := timesFor("whippet", true), time.Now().In(time.FixedZone("", 7*60))
	for _, text := range []string{f.utc(us), f.local(us), f.localMicros(us)} {
		if got, err := units.ParseTime(text, elsewhere); err != nil || got != us {
			t.Errorf("%q reads back in another zone as %d, %v", text, got, err)
		}
	}
	for _, f := range []timeFormats{timesFor("whippet", false), timesFor("iggy", true)} {
		if got := f.utc(us) + f.utcLabel; got != "2023-11-14 22:13:20 (UTC)" {
			t.Errorf("a script gets %q", got)
		}
	}
}
