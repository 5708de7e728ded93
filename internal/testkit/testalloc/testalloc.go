// Package testalloc counts allocations in tests.
package testalloc

import (
	"testing"

	"github.com/whippetmq/whippet/internal/testkit/testrace"
)

// PerRun is [testing.AllocsPerRun], except that it skips the test under the race detector. There a sync.Pool drops items at random, so the
// count varies between runs.
func PerRun(t testing.TB, runs int, f func()) float64 {
	t.Helper()
	if testrace.Enabled {
		t.Skip("allocations are not counted under the race detector")
	}
	return testing.AllocsPerRun(runs, f)
}
