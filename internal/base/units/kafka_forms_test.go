package units

import (
	"slices"
	"strings"
	"testing"
	"time"
	_ "time/tzdata"

	"github.com/whippetmq/whippet/wire"
)

func TestISODurations(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"PT2H": 2 * time.Hour, "pt5m": 5 * time.Minute, "P1DT12H30M": 36*time.Hour + 30*time.Minute, "PT0.5S": 500 * time.Millisecond,
		"PT1,5H": 90 * time.Minute, "P2W": 14 * 24 * time.Hour, "P1M": secondsPerMonth * time.Second, " PT0S ": 0,
	} {
		if got, err := ParseInterval(text); err != nil || got != want || AmbiguousM(text) || AmbiguousM("-"+strings.TrimSpace(text)) {
			t.Errorf("%q = %v, %v; ambiguous: %v", text, got, err, AmbiguousM(text))
		}
	}
	for _, text := range []string{"P", "PT", "P1DT", "P2H", "PT1D", "PT-1H", "PT1M1H", "P999Y"} {
		if got, err := ParseInterval(text); err == nil {
			t.Errorf("%q = %v", text, got)
		}
	}
}

func TestMinusOneIsUnlimited(t *testing.T) {
	expiry, err := ParseExpiry([]string{"-1"})
	size, sizeErr := ParseSizeLimit(" -1")
	if expiry != Unlimited || size != Unlimited || err != nil || sizeErr != nil {
		t.Errorf("expiry %d, %v; size %d, %v", expiry, err, size, sizeErr)
	}
	if _, err := ParseExpiry([]string{"-2"}); err == nil {
		t.Error("-2 is accepted")
	}
	if _, err := ParseExpiry([]string{"604800000"}); err == nil || !strings.Contains(err.Error(), "604800000ms") {
		t.Errorf("a number without a unit: %v", err)
	}
}

func TestTimesWithMonthNames(t *testing.T) {
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	now := time.Date(2026, 12, 22, 9, 30, 0, 0, berlin)
	for text, want := range map[string]string{
		"Tue Dec  1 10:00:05 UTC 2026": "2026-12-01 10:00:05", "Tue Dec  1 10:00:05 CET 2026": "2026-12-01 09:00:05",
		"Tue Dec  1 10:00:05 PM UTC 2026": "2026-12-01 22:00:05", "Tue 01 Dec 2026 10:00:05 PM CET": "2026-12-01 21:00:05",
		"Tue  1 Dec 10:00:05 GMT 2026": "2026-12-01 10:00:05", "Tue, 01 Dec 2026 10:00:05 -0330": "2026-12-01 13:30:05",
		"Tue Dec 1 10:00:05 2026 +0200": "2026-12-01 08:00:05", "Tue Dec  1 10:00:05 +03 2026": "2026-12-01 07:00:05",
		"Tue Dec 01 2026 10:00:05 GMT+0200 (Eastern European Standard Time)": "2026-12-01 08:00:05", "Dec 1, 2026": "2026-11-30 23:00:00",
		"Sun Oct 25 02:30:00 CEST 2026": "2026-10-25 00:30:00", "Sun Oct 25 02:30:00 CET 2026": "2026-10-25 01:30:00",
		"[2026-12-01 10:00:05,123]": "2026-12-01 09:00:05", "@1700000000": "2023-11-14 22:13:20",
		"PT2H": "2026-12-22 06:30:00", "-PT2H": "2026-12-22 06:30:00", "PT2H ago": "2026-12-22 06:30:00",
	} {
		if got, err := ParseTime(text, now); err != nil || TimeUTC(got) != want {
			t.Errorf("%q = %s, %v", text, TimeUTC(got), err)
		}
	}
	for text, cause := range map[string]string{
		"Tue Dec  1 10:00:05 CST 2026": "zone CST", "Tue Dec  1 10:00:05 CEST 2026": "zone CEST",
		"Dec 32 2026": "not a time", "Dec 1": "not a time",
	} {
		if got, err := ParseTime(text, now); err == nil || !strings.Contains(err.Error(), cause) {
			t.Errorf("%q = %s, %v", text, TimeUTC(got), err)
		}
	}
}

func TestOptionForms(t *testing.T) {
	for _, c := range [][3]string{
		{"segment.ms", "1h", "3600000"}, {"segment.ms", "60000", "60000"}, {"segment.ms", "PT1M", "60000"}, {"segment.ms", "1M", "1M"},
		{"segment.ms", "1500us", "1500us"}, {"segment.ms", "unlimited", "unlimited"}, {"retention.ms", "Unlimited", "-1"},
		{"retention.ms", "7d", "604800000"}, {"retention.bytes", "-1", "-1"}, {"segment.bytes", "64 MiB", "67108864"},
		{"cleanup.policy", "Compact, Delete", "compact, delete"}, {"durability", " Persisted", "persisted"},
		{"preallocate_segments", "Yes", "true"}, {"preallocate_segments", "maybe", "maybe"}, {"kafka_name", "Orders", "Orders"},
		{"remote.storage.enable", "On", "true"}, {"whippet.order.by.key", "0", "false"}, {"remote.log.copy.disable", "maybe", "maybe"},
	} {
		if got := OptionValue(c[0], c[1]); got.Kind != wire.KindString || string(got.Data) != c[2] {
			t.Errorf("%s=%s is sent as %q", c[0], c[1], got.Data)
		}
	}
	if got := SplitList(" a:1, b:2,, "); !slices.Equal(got, []string{"a:1", "b:2"}) {
		t.Errorf("SplitList = %q", got)
	}
}
