package core

import (
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/units"
)

func TestTimesAreLabeledOnlyOnATerminal(t *testing.T) {
	const us = 1_700_000_000_000_000
	f, elsewhere := TimesFor("whippet", true), time.Now().In(time.FixedZone("", 7*60))
	for _, text := range []string{f.UTC(us), f.Local(us), f.LocalMicros(us)} {
		if got, err := units.ParseTime(text, elsewhere); err != nil || got != us {
			t.Errorf("%q reads back in another zone as %d, %v", text, got, err)
		}
	}
	for _, f := range []TimeFormats{TimesFor("whippet", false), TimesFor("iggy", true)} {
		if got := f.UTC(us) + f.UTCLabel; got != "2023-11-14 22:13:20 (UTC)" {
			t.Errorf("a script gets %q", got)
		}
	}
}
