// Package speed separates the speed targets of a test from its other assertions.
//
// Throughput, latency and ratios of durations depend on what else the machine is doing. make bench runs such tests one at a time and
// enforces their targets. make check runs them in parallel and checks everything else.
package speed

import (
	"os"
	"testing"
)

// Enforced reports whether a missed target fails its test (WHIPPET_SPEED=1).
func Enforced() bool { return os.Getenv("WHIPPET_SPEED") == "1" }

// Missed reports a missed speed target. It fails the test if targets are [Enforced], and is only logged otherwise.
func Missed(t testing.TB, format string, args ...any) {
	t.Helper()
	if Enforced() {
		t.Errorf(format, args...)
		return
	}
	t.Logf("speed target missed: "+format, args...)
}
