package main

import (
	"testing"
	"time"
)

func TestVolumeLimits(t *testing.T) {
	for name, c := range map[string]struct{ requests, bytes int }{
		"operations": {volumeOperations, 4096},
		"bandwidth":  {125, 1_000_000},
	} {
		limits, start := newVolumeLimits(), time.Now()
		if delay := limits.delay(start, c.bytes); delay != 0 {
			t.Errorf("%s: an idle volume delays a request by %v", name, delay)
		}
		now := start
		for range c.requests - 1 {
			now = now.Add(limits.delay(now, c.bytes))
		}
		if took := now.Sub(start); (took - (time.Second - volumeBurst)).Abs() > time.Millisecond {
			t.Errorf("%s: the requests of one second took %v", name, took)
		}
	}
}
