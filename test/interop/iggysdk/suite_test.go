package iggysdk

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"testing"

	"github.com/pelletier/go-toml/v2"

	"github.com/whippetmq/whippet/test/e2e/harness"
)

// TestSuite runs the SDK's own tests against one node.
func TestSuite(t *testing.T) {
	selected := selectedSDK(t)
	// The suites expect a server that encrypts.
	settings := map[string]string{"encryption.enabled": "true", "encryption.key": `"AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8="`}
	c := harness.New(t, harness.Options{HTTP: true, Set: settings})
	results := selected.runSuite(t, c.Node(0))
	for _, problem := range loadExpectations(t)[*sdkName].compare(results) {
		t.Error(problem)
	}
	t.Logf("%d passed, %d failed, %d skipped", count(results, passed), count(results, failed), count(results, skipped))
}

// runTests returns the standard output of a test runner. Its exit status is ignored, because some failures are expected.
func runTests(t *testing.T, command []string, env ...string) []byte {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), command[0], command[1:]...)
	cmd.Env = append(os.Environ(), env...)
	cmd.Stderr = t.Output()
	output, err := cmd.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); !ok || !exit.Exited() {
		check(t, err)
	}
	return output
}

func port(t *testing.T, address string) string {
	t.Helper()
	_, number, err := net.SplitHostPort(address)
	check(t, err)
	return number
}

// expectations are one SDK's part of expected.toml, which describes the fields.
type expectations struct {
	Passed, Skipped int
	Failure         []expectedFailure
}

type expectedFailure struct {
	Reason  string
	Message *regexp.Regexp
	Tests   []string
}

func loadExpectations(t *testing.T) (bySDK map[string]expectations) {
	t.Helper()
	text, err := os.ReadFile("expected.toml")
	check(t, err)
	check(t, toml.NewDecoder(bytes.NewReader(text)).DisallowUnknownFields().Decode(&bySDK))
	for _, e := range bySDK {
		for _, f := range e.Failure {
			if f.Reason == "" || f.Message == nil || f.Message.MatchString("") {
				t.Fatalf("expected.toml: %v needs a reason, and a message that does not match every failure", f.Tests)
			}
		}
	}
	return bySDK
}

func count(results []result, o outcome) (n int) {
	for _, r := range results {
		if r.outcome == o {
			n++
		}
	}
	return n
}

// compare returns every difference between the results and the expectations.
func (e expectations) compare(results []result) (problems []string) {
	expected := map[string]expectedFailure{}
	for _, f := range e.Failure {
		for _, name := range f.Tests {
			expected[name] = f
			if !slices.ContainsFunc(results, func(r result) bool { return r.name == name && r.outcome == failed }) {
				problems = append(problems, fmt.Sprintf("%q did not fail: remove it from expected.toml", name))
			}
		}
	}
	for _, r := range results {
		f, listed := expected[r.name]
		switch {
		case r.outcome != failed:
		case !listed:
			problems = append(problems, fmt.Sprintf("%q failed:\n%s", r.name, r.message))
		case !f.Message.MatchString(r.message):
			problems = append(problems, fmt.Sprintf("%q failed, but not with %q:\n%s", r.name, f.Message, r.message))
		}
	}
	if n := count(results, passed); n != e.Passed {
		problems = append(problems, fmt.Sprintf("%d tests passed, want %d", n, e.Passed))
	}
	if n := count(results, skipped); n != e.Skipped {
		problems = append(problems, fmt.Sprintf("%d tests were skipped, want %d", n, e.Skipped))
	}
	return problems
}

func TestAnyDifferenceFromTheExpectationsIsAProblem(t *testing.T) {
	e := expectations{Passed: 1, Failure: []expectedFailure{{Message: regexp.MustCompile("refused"), Tests: []string{"pinned"}}}}
	good := result{"other", passed, ""}
	pinned := result{"pinned", failed, "it is refused"}
	if problems := e.compare([]result{good, pinned}); len(problems) > 0 {
		t.Errorf("the expected results have problems: %q", problems)
	}
	for name, results := range map[string][]result{
		"no tests":           nil,
		"unexpected failure": {good, pinned, {"new", failed, "it is refused"}},
		"unexpected pass":    {{"pinned", passed, ""}},
		"another message":    {good, {"pinned", failed, "timeout"}},
		"unexpected skip":    {good, pinned, {"new", skipped, ""}},
		"missing test":       {pinned},
		"missing failure":    {good},
	} {
		if len(e.compare(results)) == 0 {
			t.Errorf("%s is accepted", name)
		}
	}
}
