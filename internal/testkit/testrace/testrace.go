// Package testrace tells tests whether they run under the race detector.
package testrace

import "testing"

// SkipSequential skips a test in the gate's run with the race detector. It is for long tests that use one goroutine, or only other
// programs.
func SkipSequential(t testing.TB) {
	t.Helper()
	if Enabled && testing.Short() {
		t.Skip("a long test without concurrency")
	}
}
