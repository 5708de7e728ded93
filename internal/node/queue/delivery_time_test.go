package queue

import (
	"strings"
	"testing"
)

func TestParseDeliveryTime(t *testing.T) {
	const appended = 1_700_000_000_000_000 // 2023-11-14T22:13:20Z
	for text, want := range map[string]uint64{
		"2023-11-14T22:13:20Z":           appended,
		"2023-11-15T00:13:20.5+02:00":    appended + 500_000,
		"2023-11-14t22:13:20z":           appended,
		"2023-11-14 22:13:20+00:00":      appended,
		"2023-11-14T22:13:20.000000001Z": appended + 1,
		"2024-12-18T22:13:20Z":           appended + 400*86_400_000_000,
		"2023-11-14T22:13Z[UTC]":         appended - 20_000_000,
		"0001-01-01T00:00:00Z":           0,
	} {
		if got, err := parseDeliveryTime([]byte(text), appended); got != want || err != nil {
			t.Errorf("%s: %d, %v; want %d", text, got, err, want)
		}
	}
	for reason, texts := range map[string][]string{
		"ISO 8601": {
			"", "1700000000", "1700000000000", "30m", "2023-11-14", "2023-11-14T22:13:20", "2023-02-30T00:00:00Z", "\xff\x00",
			"2023-11-14T22:13:20." + strings.Repeat("0", 43) + "Zx", strings.Repeat("\xff", 1<<20),
		},
		"more than 400 days": {"2024-12-18T22:13:20.000001Z", "9999-12-31T23:59:59Z"},
	} {
		for _, text := range texts {
			if _, err := parseDeliveryTime([]byte(text), appended); err == nil || !strings.Contains(err.Error(), reason) || len(err.Error()) > 270 {
				t.Errorf("%.80q: %.300v", text, err)
			}
		}
	}
}
