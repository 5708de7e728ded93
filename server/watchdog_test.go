package server

import "testing"

func TestWatchdogOfAnotherProcess(t *testing.T) {
	t.Setenv("WATCHDOG_USEC", "2000")
	t.Setenv("WATCHDOG_PID", "1")
	if p := watchdogPause(); p != 0 {
		t.Errorf("a sign of life each %v", p)
	}
}
