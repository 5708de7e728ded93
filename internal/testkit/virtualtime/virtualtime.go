// Package virtualtime runs tests in virtual time.
//
// Under the race detector, Go's runtime occasionally crashes while it runs the timers of a [synctest] bubble. Tests therefore call [Test]
// in place of [synctest.Test], and the gate also runs the packages that import this one without the race detector.
package virtualtime

import (
	"testing"
	"testing/synctest"

	"github.com/whippetmq/whippet/internal/testkit/testrace"
)

// Test is [synctest.Test], except that it skips the test under the race detector.
func Test(t *testing.T, f func(*testing.T)) {
	t.Helper()
	Require(t)
	synctest.Test(t, f)
}

// Run runs f with [Test] as a subtest of t.
func Run(t *testing.T, name string, f func(*testing.T)) {
	t.Helper()
	t.Run(name, func(t *testing.T) { Test(t, f) })
}

// Prefer is [Test], except that under the race detector f runs on the real clock, in parallel with other tests. It is for tests that
// wait, but whose outcome does not depend on the speed of the machine.
func Prefer(t *testing.T, f func(*testing.T)) {
	t.Helper()
	if testrace.Enabled {
		t.Parallel()
		f(t)
	} else {
		synctest.Test(t, f)
	}
}

// Require skips the test under the race detector. It is for tests that call [Test] on another goroutine.
func Require(t *testing.T) {
	t.Helper()
	if testrace.Enabled {
		t.Skip("virtual time does not run under the race detector")
	}
}

// Available reports whether [Test] runs tests in this build. It is for tests that fall back to the real clock.
func Available() bool { return !testrace.Enabled }
