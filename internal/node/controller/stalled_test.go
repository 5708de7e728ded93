package controller

import (
	"testing"
	"time"
)

func TestUnreportedMoveStallsDespiteAWrongClock(t *testing.T) {
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	for age, want := range map[time.Duration]bool{time.Second: false, UnreportedStall: true, -time.Second: false, -24 * time.Hour: true} {
		if got := StalledUnreported(uint64(now.Add(-age).UnixMicro()), uint64(now.UnixMicro())); got != want {
			t.Errorf("at the age of %v: stalled = %t", age, got)
		}
	}
}
