package units

import (
	"math"
	"strings"
	"testing"
	"time"
)

func TestNumbersAsTimes(t *testing.T) {
	now := time.Date(2026, 12, 22, 9, 30, 0, 0, time.UTC)
	if got, err := ParseTime("1700000000123456789", now); err != nil || got != 1_700_000_000_123_456 {
		t.Errorf("nanoseconds: %d, %v", got, err)
	}
	// Durations without a unit, a year, and times with a digit too few or too many.
	for _, text := range []string{
		"90", "3600", "2026", "170000000", "17000000001", "170000000012", "17000000001234", "17000000001234567", "9223372036854775807",
		"99999999999999999999", "-90", "90 ago", "1700000000.5",
	} {
		if got, err := ParseTime(text, now); err == nil {
			t.Errorf("ParseTime(%q) = %d", text, got)
		}
	}
	for n, unit := range map[uint64]string{1.7e9: "seconds", 1.7e12: "milliseconds", 1.7e18: "nanoseconds"} {
		if err := CheckMicros(n); err == nil || !strings.Contains(err.Error(), " "+unit) || !strings.HasSuffix(err.Error(), " 1700000000000000") {
			t.Errorf("CheckMicros(%d): %v", n, err)
		}
	}
	for _, n := range []uint64{0, 1, 1.7e15, math.MaxUint64} {
		if err := CheckMicros(n); err != nil {
			t.Error(err)
		}
	}
}
