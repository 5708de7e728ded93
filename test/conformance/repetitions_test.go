package conformance

import (
	"regexp"
	"testing"

	"github.com/whippetmq/whippet/test/e2e/harness"
)

// repetitions are the expensive rows, by tool, that the gate runs only with other tools. They check behavior of the node that does not
// depend on the tool, and the tool's other rows use the same commands. The CLI is built on the Go client, and parses its grammar and logs
// in for every command.
var repetitions = map[string]*regexp.Regexp{
	"cli":  regexp.MustCompile(`^Test(C01|F0[1-9]|F1[0-5]|H10|I0[18]|I12|J0[13]|J1[01]|K|L0[2-578]|L1[0-46]|M0[1-8]|N|P)`),
	"http": regexp.MustCompile(`^Test(J1[01]|L0[2-578]|L1[0-3]|M0[4-8]|N|P04)`),
}

func skipRepetition(t *testing.T, tool string) {
	t.Helper()
	if rows := repetitions[tool]; rows != nil && rows.MatchString(t.Name()) && !everything && !withoutReplicas && !harness.Slow() {
		t.Skip("needs WHIPPET_SLOW=1: the gate runs this row with the Go client")
	}
}
