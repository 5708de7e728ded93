package units

import (
	"testing"
	"time"
)

func TestDurationForms(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"1.5h": 90 * time.Minute, ".5 s": 500 * time.Millisecond, "1h, 30m": 90 * time.Minute, "7\u00a0Days": 168 * time.Hour,
		"5µs": 5000, "3ns": 3, "010s": 10 * time.Second, "1M": secondsPerMonth * time.Second,
	} {
		if got, err := ParseInterval(text); err != nil || got != want {
			t.Errorf("%q = %v, %v", text, got, err)
		}
	}
	for _, text := range []string{"1,5h", "1.5", "1.2.3s", "1h 5", "300y", "500y 500y"} {
		if got, err := ParseInterval(text); err == nil {
			t.Errorf("%q = %v", text, got)
		}
	}
	if got, err := ParseExpiry([]string{"1.5", "days"}); err != nil || got != 36*3600e6 {
		t.Errorf("1.5 days = %d, %v", got, err)
	}
	if got, err := ParseExpiry([]string{"136.5y"}); err == nil {
		t.Errorf("136.5y = %d", got)
	}
	for text, want := range map[string]bool{"1M": true, "1 M 2d": true, "1M2d": true, "1m": false, "1MIN": false, "1MS": false} {
		if AmbiguousM(text) != want {
			t.Errorf("AmbiguousM(%q) = %v", text, !want)
		}
	}
}

func TestSizeForms(t *testing.T) {
	for text, want := range map[string]uint64{"4M": 4e6, "4Mi": 4 << 20, ".5 KiB": 512, "1\u00a0GB": 1e9, "1.0000000001kb": 1000} {
		if got, err := ParseSizeLimit(text); err != nil || got != want {
			t.Errorf("%q = %d, %v", text, got, err)
		}
	}
	for _, text := range []string{"1,5GB", "1,000", "1 000", "1GB 1MB"} {
		if got, err := ParseSize(text); err == nil {
			t.Errorf("%q = %d", text, got)
		}
	}
}

func TestTimeForms(t *testing.T) {
	now := time.Date(2026, 12, 22, 9, 30, 0, 0, time.FixedZone("", 2*3600))
	for text, want := range map[string]string{
		"20261231": "2026-12-30 22:00:00", "20261231100005": "2026-12-31 08:00:05", "20261231T100005Z": "2026-12-31 10:00:05",
		"now": "2026-12-22 07:30:00", "Today": "2026-12-21 22:00:00", "yesterday": "2026-12-20 22:00:00", "1.5h ago": "2026-12-22 06:00:00",
		"2026-12-01 10:00 UTC": "2026-12-01 10:00:00", "2026-12-01 10:00:00 -0330": "2026-12-01 13:30:00", "2026/12/1": "2026-11-30 22:00:00",
		"2026-12-01 10:00+01": "2026-12-01 09:00:00", "08:00 utc": "2026-12-21 08:00:00",
		zoned(now, layoutMicros): "2026-12-22 07:30:00", zoned(now.UTC(), layoutSeconds): "2026-12-22 07:30:00",
	} {
		if got, err := ParseTime(text, now); err != nil || TimeUTC(got) != want {
			t.Errorf("%q = %s, %v", text, TimeUTC(got), err)
		}
	}
	for _, text := range []string{"20261331", "31122026", "01/02/2026", "2026-12-01 10:00 CST"} {
		if got, err := ParseTime(text, now); err == nil {
			t.Errorf("%q = %s", text, TimeUTC(got))
		}
	}
}
