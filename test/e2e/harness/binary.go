package harness

import (
	"os"
	"path/filepath"
	"runtime/debug"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/whippetmq/whippet/internal/testkit/speed"
	"github.com/whippetmq/whippet/internal/testkit/testbin"
)

// BinaryVariable names a whippet binary to use instead of building one.
const BinaryVariable = "WHIPPET_TEST_BINARY"

// Build is a variant of the whippet binary; "" is the current release. Variants differ in a variable that the linker sets.
type Build string

const (
	// NextVersion is a future release, in which purging a stream is a new operation.
	NextVersion Build = "next-version"

	steppedClock Build = "stepped-clock" // see Options.ClockFile
)

// clockVariable names the file that a steppedClock binary reads.
const clockVariable = "WHIPPET_TEST_CLOCK_FILE"

var linkerVariables = map[Build]string{
	NextVersion:  "internal/state/metadata.posesAs=next",
	steppedClock: "internal/base/clock.stepFileVariable=" + clockVariable,
}

// Binary returns the path of a whippet binary. It has the race detector if the test has it, and hashes passwords at their real cost only
// under [FullLoad].
func Binary(b Build) (string, error) {
	if path := os.Getenv(BinaryVariable); path != "" && b == "" {
		return filepath.Abs(path)
	}
	return testbin.Variant{Name: string(b), Set: linkerVariables[b], Race: raceEnabled, Release: FullLoad()}.Build("cmd/whippet")
}

// Main runs the tests of a package that uses the harness, and fails if they leak goroutines. Call it from TestMain.
func Main(m goleak.TestingM) {
	debug.SetGCPercent(400) // a test's heap is small; GOGC would also reach the programs that it starts
	goleak.VerifyTestMain(m)
}

// Slow reports whether the long versions of tests were asked for (WHIPPET_SLOW=1).
func Slow() bool { return os.Getenv("WHIPPET_SLOW") == "1" }

// FullLoad reports whether tests may saturate the machine: in their long versions, and when their speed targets are enforced.
func FullLoad() bool { return Slow() || speed.Enforced() }

// RequireFullLoad skips a test in the gate. The reason says what checks the property there.
func RequireFullLoad(t testing.TB, reason string) {
	t.Helper()
	if !FullLoad() {
		t.Skip("needs WHIPPET_SLOW=1: " + reason)
	}
}

// BusyRate is the [Load.Rate] of a test that needs sends in progress, but no particular throughput. Unlimited producers would use all CPU
// time while the test waits for an election, and starve the nodes of other tests.
func BusyRate() float64 {
	if FullLoad() {
		return 0
	}
	return 100
}

// Scale picks the value for the short or the long version of a test.
func Scale[T any](short, long T) T {
	if Slow() {
		return long
	}
	return short
}

// Slack widens a bound on time for nodes that run with the race detector, which makes them several times slower.
func Slack(d time.Duration) time.Duration {
	if raceEnabled {
		return 4 * d
	}
	return d
}
