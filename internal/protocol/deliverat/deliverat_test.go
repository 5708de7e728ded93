package deliverat

import (
	"strings"
	"testing"
	"time"
)

func TestParse(t *testing.T) {
	nine := time.Date(2030, 1, 31, 9, 0, 0, 0, time.UTC)
	for text, after := range map[string]time.Duration{
		"2030-01-31T09:00:00Z":   0, // Java's Instant
		"2030-01-31T10:00+01:00": 0, // its OffsetDateTime
		"2030-01-31T09:00Z[UTC]": 0, // its ZonedDateTime
		"2030-01-31T06:00:00.000000001-03:00[America/Argentina/Buenos_Aires]": 1,                      // the same
		"2030-01-31T18:00:00+09:00[Asia/Tokyo][u-ca=japanese]":                0,                      // JavaScript's Temporal
		"2030-01-31T09:00:00.250Z":                                            250 * time.Millisecond, // its Date
		"2030-01-31 14:30:00.000001+05:30":                                    time.Microsecond,       // Python's str
		"2030-01-31T09:19:32+00:19:32":                                        0,                      // its offset with seconds
		"2030-01-31 04:00:00-05":                                              0,                      // PostgreSQL
		"2030-01-31T05:30:00-0330":                                            0,                      // strftime's %z
		"2030-01-31 09:00:00 +0000":                                           0,
		"2030-01-31T09:00:00,5+00:00":                                         500 * time.Millisecond, // date -Ins
		"2030-01-31T09+00:00":                                                 0,                      // date -Ihours
		"20300131T090000Z":                                                    0,
		"2030-01-31t09:00:00z":                                                0,
	} {
		got, ok := Parse([]byte(text))
		if !ok || got.Sub(nine) != after {
			t.Errorf("%s is %v, %t", text, got, ok)
		}
	}
	for _, text := range []string{
		"", "1896080400", "1896080400000", "30m", "2030-01-31", "2030-01-31-05", "2030-01-31T09:00", "2030-01-31T09:00:00[UTC]",
		"2030-02-30T09:00Z", "2030-01-31T25:00Z", "2030-01-31T09:00+25", "2030-01-31T09:30.5Z", "2030-01-31T09:00Z\n", "2030-01-31 09:00 CET",
		"2030-01-31T09:00:00." + strings.Repeat("0", maxBytes) + "Z",
	} {
		got, ok := Parse([]byte(text))
		if ok {
			t.Errorf("%q is %v", text, got)
		}
	}
}

func TestIsName(t *testing.T) {
	for want, names := range map[bool][]string{
		true:  {"deliver-at", "Deliver-At", "deliver_at", "deliverAt", "DELIVER_AT", "deliver.at"},
		false: {"", "at", "deliver", "delivered-at", "deliveryAt", "x-deliver-at", "deliver--at", "deliver-to", "deliver\xffat"},
	} {
		for _, name := range names {
			if IsName([]byte(name)) != want {
				t.Errorf("%q: want %t", name, want)
			}
		}
	}
}
